package fulldisk

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

const (
	mib     = 1 << 20
	timeout = time.Minute
)

func TestMain(m *testing.M) {
	hosts.Isolate()
	os.Exit(m.Run())
}

// member is the only member of a cluster.
type member struct {
	*cluster.Node
	t       *testing.T
	cluster *cluster.Cluster
	blobs   int              // acknowledged writes
	lease   clientv3.LeaseID // of the keys that fill the volume, if any
	zeros   bool             // the values of the blobs are zeros, which keeps a fixture small
}

func newMember(t *testing.T) *member { return newMemberWith(t, cluster.Config{Nodes: 1}) }

func newMemberWith(t *testing.T, cfg cluster.Config) *member {
	testkit.SkipIfShort(t, "takes minutes")
	hosts.Require(t)
	c := cluster.New(t, cfg)
	return &member{Node: c.Nodes[0], t: t, cluster: c}
}

func previousRelease(t *testing.T) cluster.Program {
	old, err := cluster.Released(cluster.PreviousRelease)
	testkit.Must(t, err)
	return old.Server
}

// blob returns a key and its value, which is incompressible by default.
func (m *member) blob(i int) (key, value string) {
	b := make([]byte, 25_000)
	if !m.zeros {
		_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(b)
	}
	return fmt.Sprintf("blob/%05d", i), string(b)
}

// write adds a large value, and overwrites a small one beside it.
func (m *member) write() {
	ctx, cancel := context.WithTimeout(m.t.Context(), timeout)
	defer cancel()
	_, err := m.cluster.Client(0).Txn(ctx).Then(clientv3.OpPut("head", fmt.Sprint(m.blobs)), clientv3.OpPut(m.blob(m.blobs))).Commit()
	testkit.Must(m.t, err)
	m.blobs++
}

func (m *member) await(line string) {
	m.t.Helper()
	if _, ok := m.AwaitLog(line, timeout); !ok {
		m.t.Fatalf("the member did not log %q", line)
	}
}

func (m *member) quorumctl(args ...string) string {
	m.t.Helper()
	r := cluster.Run(m.t, cluster.Quorumctl(m.t), args, timeout)
	if r.Code != 0 {
		m.t.Fatalf("quorumctl %v: exit code %d\n%s%s", args, r.Code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

func (m *member) expectBlobs(count int) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), timeout)
	defer cancel()
	for i := range count {
		key, value := m.blob(i)
		r, err := m.cluster.Client(0).Get(ctx, key)
		if err != nil || len(r.Kvs) != 1 || string(r.Kvs[0].Value) != value {
			m.t.Fatalf("%s of %d is missing or differs: %v", key, count, err)
		}
	}
}

// expectRescue reads the last acknowledged write, and finds all of them in a restored snapshot.
func (m *member) expectRescue() {
	m.t.Helper()
	key, value := m.blob(m.blobs - 1)
	if !strings.Contains(m.quorumctl("--endpoints", m.ClientURL(), "--command-timeout=1m", "get", "--consistency", "s", key), value) {
		m.t.Fatalf("a serializable read lacks %s", key)
	}
	file, restored := filepath.Join(m.t.TempDir(), "snapshot.db"), newMember(m.t)
	m.quorumctl("--endpoints", m.ClientURL(), "snapshot", "save", file)
	m.quorumctl("snapshot", "restore", file, "--data-dir", restored.Dir, "--name", restored.Name,
		"--initial-cluster", restored.Name+"="+restored.PeerURL(), "--initial-advertise-peer-urls", restored.PeerURL())
	restored.zeros = m.zeros
	restored.Restart()
	restored.expectBlobs(m.blobs)
	restored.Stop()
}

// keepInWALOnly takes a running member, and leaves a killed one whose state file lacks the changes. A long --backend-batch-interval is not
// enough for that, because a member also flushes when it has gathered enough changes.
func (m *member) keepInWALOnly(change func()) {
	m.Stop()
	file := filepath.Join(m.Dir, "state", "0000000000000001", "db")
	before, err := os.ReadFile(file)
	testkit.Must(m.t, err)
	m.Restart()
	change()
	m.Kill()
	testkit.Must(m.t, os.WriteFile(file, before, 0o600))
}

// freePreallocated takes the unused space from the WAL, so that a start can free as little as after a full segment.
func (m *member) freePreallocated() {
	const script = `cd "$0"/wal && rm -f next.tmp prepare.tmp && for f in *.log; do
		cp --reflink=never --sparse=always $f copy && mv copy $f || exit; done; sync -f .`
	if r := cluster.Run(m.t, "/bin/sh", []string{"-c", script, m.Dir}, timeout); r.Code != 0 {
		m.t.Fatal(r.Stderr)
	}
}

// exhaust extends a file until not even one more block fits.
func exhaust(t *testing.T, filler *os.File) {
	for bytes := int64(64 * mib); bytes >= 4096; {
		info, err := filler.Stat()
		testkit.Must(t, err)
		if err = syscall.Fallocate(int(filler.Fd()), 0, info.Size(), bytes); errors.Is(err, syscall.ENOSPC) {
			bytes, err = bytes/2, filler.Sync()
		}
		testkit.Must(t, err)
	}
}

// startWithoutSpace restarts the member until it cannot free enough for a new segment.
func (m *member) startWithoutSpace(filler *os.File) {
	segments := func() string { return fmt.Sprint(filepath.Glob(filepath.Join(m.Dir, "wal", "*.log"))) }
	for range 8 {
		if m.Running() {
			m.Kill()
		}
		exhaust(m.t, filler)
		before := segments()
		m.Start()
		if m.await(`"leader"`); segments() == before {
			return
		}
	}
	m.t.Fatal("the starts still find space for a segment")
}

// The volume and the WAL segment are full, there is no ballast, and the state file lacks acknowledged writes.
func TestNoFreeSpace(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			m := newMember(t)
			hosts.MountVolume(t, m.Dir, 320*mib, "mkfs."+kind, "-q")
			t.Cleanup(m.End)
			m.Set("--disk-ballast-bytes=-1", "--backend-batch-interval=1h")
			m.Restart()
			m.keepInWALOnly(func() {
				for range 100 {
					m.write()
				}
			})
			filler, err := os.Create(filepath.Join(m.Dir, ".filler"))
			testkit.Must(t, err)
			defer filler.Close()
			m.freePreallocated()
			for range 2 {
				m.startWithoutSpace(filler)
				m.await("WAL writes are waiting for space")
				m.expectRescue()
				m.await("the state file will be committed when space is available")
			}
			testkit.Must(t, filler.Truncate(0))
			m.await("disk has space again")
			m.AwaitReady()
			m.expectBlobs(m.blobs)
			m.Stop()
			m.quorumctl("check", "files", m.Dir)
		})
	}
}

// btrfs needs space to overwrite the hard state, which a start takes from the ballast.
func TestStartOnFullBtrfs(t *testing.T) {
	m := newMember(t)
	mountKind(t, "btrfs", m.Dir, 600*mib)
	t.Cleanup(m.End)
	m.Unset("--disk-ballast-bytes")
	m.Restart()
	for range 10 {
		m.write()
	}
	testkit.Eventually(t, "the ballast exists", func() bool {
		_, err := os.Stat(filepath.Join(m.Dir, "ballast"))
		return err == nil
	})
	m.Stop()
	shell(t, m.Dir, "for n in 1 2 3 4; do dd if=/dev/zero of=.other$n bs=$((n == 1 ? 1048576 : 4096)) || sync -f .; done")
	m.Restart()
	m.expectBlobs(m.blobs)
}

// One compaction of release 0.3.0 has filled the volume, and that release fails at every start. An upgrade ends this state.
func TestWedgedByAnEarlierRelease(t *testing.T) {
	m := newMemberWith(t, cluster.Config{Nodes: 1, Movable: true, Flags: []string{"--disk-ballast-bytes=16777216"}})
	m.blobs, m.zeros = 4000, true
	volume := hosts.MountExt4(t, m.Dir, 768*mib)
	t.Cleanup(m.End)
	const fixture = "../../e2e/testdata/released/states/full-disk-f55bf04e/cluster.tar.gz"
	if r := cluster.Run(t, "tar", []string{"-xzf", fixture, "-C", filepath.Dir(m.Dir)}, timeout); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	shell(t, m.Dir, "sync -f .")
	volume.Fill(0)
	m.Restart()
	m.expectBlobs(m.blobs)
	m.expectRescue()

	volume.Reset()
	for _, program := range []cluster.Program{previousRelease(t), cluster.QuorumKV(t)} { // a rollback and a second upgrade
		m.Kill()
		m.quorumctl("check", "files", m.Dir)
		m.Use(program)
		m.Restart()
		m.expectBlobs(m.blobs)
	}
}
