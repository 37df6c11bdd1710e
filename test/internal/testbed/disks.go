package testbed

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

const (
	// BallastMiB is the size of QuorumKV's ballast file. A member is low on space if less than twice as much is free.
	BallastMiB = 16

	mib         = 1 << 20
	volumeBytes = 512 * mib
)

// A Layout says where the members' files are. A later layout also serves the faults of the earlier ones.
type Layout int

const (
	// MachineDisk leaves the directories and syncs as they are. It serves no fault of a disk.
	MachineDisk Layout = iota - 1
	// InMemory keeps all files on a tmpfs, so that other users of the machine's disk have no effect.
	InMemory
	// OneVolume puts the data directory on an ext4 volume, whose image is on that tmpfs.
	OneVolume
	// SeparateWAL is like OneVolume, but leaves the WAL on the tmpfs.
	SeparateWAL
)

func (m *Member) mountDisks() {
	t, layout := m.bed.t, m.bed.config.Layout
	if layout == MachineDisk {
		return
	}
	hosts.MountTmpfs(t, m.Dir)
	volumeDir := filepath.Join(m.Dir, "volume")
	testkit.Must(t, os.Mkdir(volumeDir, 0o700))
	if layout >= OneVolume {
		m.volume = hosts.MountExt4(t, volumeDir, volumeBytes)
	}
	m.dataDir = filepath.Join(volumeDir, "data") // a mount point could not be deleted
	testkit.Must(t, os.Mkdir(m.dataDir, 0o700))
	m.Set("--data-dir=" + m.dataDir)
	if layout == SeparateWAL {
		m.Set("--wal-dir=" + filepath.Join(m.Dir, "wal"))
	}
	if !m.bed.Cluster.Program.IsEtcd() {
		m.Set(fmt.Sprint("--disk-ballast-bytes=", BallastMiB*mib))
	}
	m.prepareThrottles()
}

// prepareThrottles runs before the members start, because cgroup v2 cannot enable a controller later.
func (m *Member) prepareThrottles() {
	m.throttles = map[int]*cluster.Throttles{}
	for _, step := range m.bed.config.Plan.Steps {
		if step.Fault == LimitedDisk {
			throttles, err := cluster.OwnThrottles(m.bed.t, m.dataDir, cluster.DiskLimits{IOPS: step.Strength, BytesPerSecond: 100 * mib})
			testkit.Must(m.bed.t, err)
			m.throttles[step.Strength] = throttles
		}
	}
}

// DataDir returns the member's data directory, unless the layout is [MachineDisk].
func (m *Member) DataDir() string { return m.dataDir }

// HasVolume reports whether the member's data is on a volume that can be filled and frozen.
func (m *Member) HasVolume() bool { return m.volume != nil }
