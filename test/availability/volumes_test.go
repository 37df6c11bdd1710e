package availability

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/hosts"
)

const (
	volumeBytes  = 512 << 20
	ballastBytes = 16 << 20
	// lowSpace is below QuorumKV's threshold of two ballasts, and more than the load writes.
	lowSpace = 24 << 20
)

// dataVolumes puts each data directory on a volume that can be filled and frozen. The volume's image is on the member's tmpfs.
func dataVolumes(s *system, program cluster.Program) {
	for _, m := range s.members {
		dir := filepath.Join(m.Dir, "data")
		testkit.Must(s.t, os.Mkdir(dir, 0o700))
		m.volume = hosts.MountExt4(s.t, dir, volumeBytes)
		m.Set("--data-dir=" + dir)
		if !program.IsEtcd() {
			m.Set(fmt.Sprint("--disk-ballast-bytes=", ballastBytes))
		}
	}
}

// separateWAL is like dataVolumes, but leaves the WAL on the tmpfs.
func separateWAL(s *system, program cluster.Program) {
	dataVolumes(s, program)
	for _, m := range s.members {
		m.Set("--wal-dir=" + filepath.Join(m.Dir, "wal"))
	}
}

func fillLeader(s *system) { s.members[leader].volume.Fill(lowSpace) }

func hangLeaderData(s *system) { s.members[leader].volume.Freeze() }

// restartBesideLowDisk fills the volume of the follower with the lowest ID, which wins a tie between successors, and restarts the leader.
func restartBesideLowDisk(s *system) {
	slices.MinFunc(s.members[follower:], func(a, b *member) int { return cmp.Compare(a.id, b.id) }).volume.Fill(lowSpace)
	time.Sleep(time.Until(s.end) / 5)
	s.members[leader].Stop()
	s.start(s.members[leader])
}
