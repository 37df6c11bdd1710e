package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// restoreLimit is for etcd's tools, and for a snapshot of some ten MB.
const restoreLimit = time.Minute

// TestSnapshotsIntoEtcd takes snapshots of three members under load, with etcd's own clients. etcd's own tool restores them, and a
// real etcd that starts with them has the same history, keys and leases, and takes writes.
func TestSnapshotsIntoEtcd(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts six etcds")
	}
	etcdctl, etcdutl := cluster.Etcdctl(t), cluster.Etcdutl(t)
	_, seed := newRand(t)
	c := cluster.Start(t, cluster.Config{})
	load := startLoad(t, c, 20, 4, seed)
	for i, take := range []func(t *testing.T, node int, path string){
		func(t *testing.T, node int, path string) {
			r := cluster.Run(t, etcdctl, []string{"--endpoints", c.Nodes[node].ClientAddr, "snapshot", "save", path}, restoreLimit)
			if r.Code != 0 || r.TimedOut {
				t.Fatalf("etcdctl snapshot save: exit code %d\n%s", r.Code, r.Stderr)
			}
		},
		func(t *testing.T, node int, path string) {
			stream, err := c.Client(node).Snapshot(t.Context())
			saveStream(t, path, stream, err)
		},
		func(t *testing.T, node int, path string) {
			r, err := c.Client(node).SnapshotWithVersion(t.Context())
			if err != nil || !strings.HasPrefix(r.Version, "3.7.") {
				t.Fatalf("version %q: %v", r.Version, err)
			}
			saveStream(t, path, r.Snapshot, err)
		},
	} {
		t.Run(c.Nodes[i].Name, func(t *testing.T) {
			lease := writeVariety(t, c, i)
			awaitAcks(t, load, 500)
			path := filepath.Join(t.TempDir(), "snapshot.db")
			known := c.Revision(i)
			take(t, i, path)
			restored := restoreIntoEtcd(t, etcdutl, path)
			revision := restored.Revision(0)
			if revision < known {
				t.Errorf("the snapshot has revision %d, the member had %d before", revision, known)
			}
			sameHash(t, c, i, restored, revision)
			held, err := restored.Client().TimeToLive(t.Context(), lease, clientv3.WithAttachedKeys())
			if err != nil || len(held.Keys) != 1 {
				t.Errorf("lease %x: %v, %v", lease, held, err)
			}
			put(t, restored, "written", "to etcd")
			if _, err := restored.Client().Compact(t.Context(), revision, clientv3.WithCompactPhysical()); err != nil {
				t.Errorf("compact the restored etcd: %v", err)
			}
			restored.StopAll()
			restored.StartAll()
			if after := restored.Revision(0); after != revision+1 {
				t.Errorf("revision %d after one write and a restart, want %d", after, revision+1)
			}
		})
	}
	settle(t, c, load)
}

func saveStream(t *testing.T, path string, stream io.ReadCloser, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := io.Copy(file, stream); err != nil {
		t.Fatal(err)
	}
}

// writeVariety writes what is stored in different ways, gives some of it up, and returns a lease with a key.
func writeVariety(t *testing.T, c *cluster.Cluster, round int) clientv3.LeaseID {
	t.Helper()
	client, ctx := c.Client(), t.Context()
	for i := range 40 {
		put(t, c, fmt.Sprintf("large/%d", i%10), strings.Repeat("0123456789abcdef", 100*i))
	}
	lease, err := client.Grant(ctx, 100_000)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Put(ctx, fmt.Sprint("leased/", round), "v", clientv3.WithLease(lease.ID)); err != nil {
		t.Fatal(err)
	}
	deleted, err := client.Delete(ctx, "large/1", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Compact(ctx, deleted.Header.Revision); err != nil { // its rows are deleted bit by bit
		t.Fatal(err)
	}
	return lease.ID
}

// restoreIntoEtcd starts an etcd on what etcd's tool makes of a snapshot.
func restoreIntoEtcd(t *testing.T, etcdutl, path string) *cluster.Cluster {
	t.Helper()
	restored := cluster.New(t, cluster.Config{Nodes: 1, Program: cluster.Etcd(t)})
	n := restored.Nodes[0]
	n.Wipe()
	args := []string{"snapshot", "restore", path}
	for _, arg := range n.Args() {
		switch name, _, _ := strings.Cut(arg, "="); name {
		case "--name", "--data-dir", "--initial-cluster", "--initial-cluster-token", "--initial-advertise-peer-urls":
			args = append(args, arg)
		}
	}
	if r := cluster.Run(t, etcdutl, args, restoreLimit); r.Code != 0 || r.TimedOut {
		t.Fatalf("etcdutl snapshot restore: exit code %d\n%s", r.Code, r.Stderr)
	}
	restored.StartAll()
	return restored
}

// sameHash compares the history of a member with that of another cluster.
func sameHash(t *testing.T, c *cluster.Cluster, node int, other *cluster.Cluster, revision int64) {
	t.Helper()
	want, err := c.Client(node).HashKV(t.Context(), c.Nodes[node].ClientURL(), revision)
	if err != nil {
		t.Fatal(err)
	}
	got, err := other.Client().HashKV(t.Context(), other.Nodes[0].ClientURL(), revision)
	if err != nil {
		t.Fatal(err)
	}
	if got.Hash != want.Hash || got.CompactRevision != want.CompactRevision {
		t.Errorf("HashKV at %d: %d after a compaction at %d, the member has %d and %d", revision, got.Hash, got.CompactRevision,
			want.Hash, want.CompactRevision)
	}
}

// putLarge stores more than any buffer on the way to a client holds.
func putLarge(t *testing.T, c *cluster.Cluster, megabytes int) {
	t.Helper()
	noise := rand.New(rand.NewPCG(1, 1))
	value := make([]byte, 1<<20)
	for i := range megabytes {
		for j := range value {
			value[j] = byte(noise.Uint32())
		}
		put(t, c, fmt.Sprintf("noise/%d", i), string(value))
	}
}

// beginSnapshot reads the first MB of a snapshot.
func beginSnapshot(ctx context.Context, t *testing.T, c *cluster.Cluster, node int) (stream io.ReadCloser, first []byte) {
	t.Helper()
	stream, err := c.Client(node).Snapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stream.Close() })
	first = make([]byte, 1<<20)
	if _, err := io.ReadFull(stream, first); err != nil {
		t.Fatal(err)
	}
	return stream, first
}

// TestSlowSnapshot reads a snapshot bit by bit while others write much more than it has: it is that of its first moment.
func TestSlowSnapshot(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("writes thousands of keys between the parts")
	}
	_, seed := newRand(t)
	c := cluster.Start(t, cluster.Config{})
	putLarge(t, c, 24)
	begun := c.Revision(0)
	load := startLoad(t, c, 20, 4, seed)
	stream, file := beginSnapshot(t.Context(), t, c, 0)
	part := make([]byte, 4<<20)
	for {
		awaitAcks(t, load, 200)
		n, err := io.ReadFull(stream, part)
		file = append(file, part[:n]...)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	content, digest := file[:len(file)-sha256.Size], file[len(file)-sha256.Size:]
	if sum := sha256.Sum256(content); !bytes.Equal(sum[:], digest) {
		t.Fatalf("%d bytes with another digest than they end with", len(file))
	}
	path := filepath.Join(t.TempDir(), "snapshot.db")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	restored := restoreIntoEtcd(t, cluster.Etcdutl(t), path)
	revision := restored.Revision(0)
	if now := c.Revision(0); revision < begun || now < revision+1000 {
		t.Errorf("snapshot of revision %d, begun after %d; now it is %d", revision, begun, now)
	}
	sameHash(t, c, 0, restored, revision)
	settle(t, c, load)
}

// TestSnapshotWithoutAMajority: the last member of a lost cluster still gives what it has, also after a restart.
func TestSnapshotWithoutAMajority(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, frequentCommits)
	put(t, c, "key", "of a lost cluster")
	revision := c.AwaitEqual()
	// Alone, a member cannot know that the newest write in its log was committed, only that those in its state file were. One is
	// there for good when a later one comes.
	awaitInState(t, c.Nodes[0], "of a lost cluster")
	put(t, c, "later", "than that")
	awaitInState(t, c.Nodes[0], "than that")
	c.KillAll()
	c.Nodes[0].Start()
	ctx, cancel := context.WithTimeout(t.Context(), restoreLimit)
	defer cancel()
	stream, err := c.Client(0).Snapshot(ctx)
	path := filepath.Join(t.TempDir(), "snapshot.db")
	saveStream(t, path, stream, err)
	restored := restoreIntoEtcd(t, cluster.Etcdutl(t), path)
	r, err := restored.Client().Get(t.Context(), "key")
	if err != nil || len(r.Kvs) != 1 || string(r.Kvs[0].Value) != "of a lost cluster" || r.Header.Revision < revision {
		t.Errorf("etcd has %v, %v; want revision %d or more", r, err, revision)
	}
}

// TestSnapshotThatBreaksOff: nobody takes half a snapshot for a whole one, and whoever reads nothing holds up no member for long.
func TestSnapshotThatBreaksOff(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{})
	putLarge(t, c, 24)
	stream, _ := beginSnapshot(t.Context(), t, c, 1)
	c.Nodes[1].Kill()
	if n, err := io.Copy(io.Discard, stream); err == nil {
		t.Errorf("%d bytes from a member that was killed, and no error", n)
	}
	c.Nodes[1].Restart()

	if testing.Short() || c.Program.IsEtcd() {
		return
	}
	first, _ := beginSnapshot(t.Context(), t, c, 1)
	second, _ := beginSnapshot(t.Context(), t, c, 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	beginSnapshot(ctx, t, c, 1) // waits until one of the unread snapshots is aborted
	_, firstErr := io.Copy(io.Discard, first)
	_, secondErr := io.Copy(io.Discard, second)
	if err := errors.Join(firstErr, secondErr); err == nil || !strings.Contains(err.Error(), "stopped reading the snapshot") {
		t.Errorf("the unread snapshots ended with %v", err)
	}
}

// An operator needs a backup most before deleting keys to free a full volume.
func TestSnapshotOnAFullVolume(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.New(t, cluster.Config{Nodes: 1})
	n := c.Nodes[0]
	mountVolume(t, n.Dir)
	c.StartAll()
	putLarge(t, c, 24)
	before, _ := beginSnapshot(t.Context(), t, c, 0)
	fillVolume(t, n.Dir)
	testkit.Eventually(t, "writes are refused", func() bool { return errors.Is(tryPut(c), rpctypes.ErrNoSpace) })
	after, _ := beginSnapshot(t.Context(), t, c, 0)
	for began, stream := range map[string]io.Reader{"before": before, "after": after} {
		if _, err := io.Copy(io.Discard, stream); err != nil {
			t.Errorf("a snapshot that began %s the volume was full: %v", began, err)
		}
	}
}
