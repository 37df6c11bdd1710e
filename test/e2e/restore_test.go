package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// leaveBackup writes a snapshot of an etcd, in which the key old is 1, with padding of that size.
func leaveBackup(t *testing.T, padding int) string {
	t.Helper()
	s := fakesnapshot.New()
	s.Put(&mvccpb.KeyValue{Key: []byte("old"), Value: []byte("1"), CreateRevision: 7, ModRevision: 7, Version: 1})
	for i := range padding >> 20 {
		s.Put(&mvccpb.KeyValue{
			Key: fmt.Appendf(nil, "padding%d", i), Value: make([]byte, 1<<20), CreateRevision: int64(8 + i), ModRevision: int64(8 + i), Version: 1,
		})
	}
	name := filepath.Join(t.TempDir(), "backup.db")
	if err := s.Write(name); err != nil {
		t.Fatal(err)
	}
	return name
}

// restoreInto gives the members of a cluster, which do not run, new directories from one restore. Only those of the nodes that are
// named are replaced.
func restoreInto(t *testing.T, c *cluster.Cluster, backup string, nodes ...int) (folder string) {
	t.Helper()
	folder = filepath.Join(t.TempDir(), "restored")
	members := ""
	for _, arg := range c.Nodes[0].Args() {
		if strings.HasPrefix(arg, "--initial-cluster=") {
			members = arg
		}
	}
	offlineTool(t, 0, "snapshot", "restore", backup, "--data-dir", folder, members)
	for _, i := range nodes {
		takeFolder(t, c.Nodes[i], folder)
	}
	return folder
}

// takeFolder replaces the directory of a node by the one that a restore made for it.
func takeFolder(t *testing.T, n *cluster.Node, folder string) {
	t.Helper()
	n.Wipe()
	if err := os.Rename(filepath.Join(folder, n.Name), n.Dir); err != nil {
		t.Fatal(err)
	}
}

// TestRestoredTwice restores one file twice. Clients of the first cluster are told that what they knew is gone: their watches end as
// compacted, and their compares fail, although the same key has been written as often in both. A member of the first cluster that was
// forgotten runs on, at its old address, and does not disturb the second one.
func TestRestoredTwice(t *testing.T) {
	onlyQuorumKV(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	backup := leaveBackup(t, 0)
	c := cluster.New(t, cluster.Config{})
	restoreInto(t, c, backup, 0, 1, 2)
	c.StartAll()
	first, err := c.Client().Put(ctx, "key", "in the first cluster")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Client().Get(ctx, "old"); err != nil || len(got.Kvs) != 1 || got.Kvs[0].ModRevision != 7 {
		t.Fatalf("old: %v, %v", got, err)
	}

	forgotten := c.Nodes[2]
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	second := restoreInto(t, c, backup, 0, 1)
	c.Nodes[0].Start()
	c.Nodes[1].Start()
	c.Nodes[0].AwaitReady()
	c.Nodes[1].AwaitReady()
	client := c.Client(0, 1)
	if _, err := client.Put(ctx, "key", "in the second cluster"); err != nil {
		t.Fatal(err)
	}
	for _, known := range []int64{7, first.Header.Revision} {
		response := <-client.Watch(ctx, "key", clientv3.WithRev(known))
		if !errors.Is(response.Err(), rpctypes.ErrCompacted) || response.CompactRevision <= first.Header.Revision {
			t.Errorf("a watch from revision %d gets %v, compacted at %d", known, response.Err(), response.CompactRevision)
		}
	}
	unchanged := clientv3.Compare(clientv3.ModRevision("key"), "=", first.Header.Revision)
	txn, err := client.Txn(ctx).If(unchanged).Then(clientv3.OpPut("key", "lost")).Commit()
	if err != nil || txn.Succeeded {
		t.Errorf("a compare with the revision of another write: %v, %v", txn, err)
	}

	term := raftTerm(ctx, t, client, c.Nodes[0])
	for i := range 100 {
		if _, err := client.Put(ctx, "more", fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
	}
	if now := raftTerm(ctx, t, client, c.Nodes[0]); now != term || !c.Nodes[0].Running() || !c.Nodes[1].Running() {
		t.Errorf("beside a member of the first cluster the second went from term %d to %d", term, now)
	}
	if !forgotten.Running() {
		t.Error("the member of the first cluster has ended: it was no disturbance")
	}
	forgotten.Kill()
	takeFolder(t, forgotten, second)
	forgotten.Restart()
	if got, err := c.Client(2).Get(ctx, "more"); err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "99" {
		t.Errorf("through the third member: %v, %v", got, err)
	}
}

func raftTerm(ctx context.Context, t *testing.T, client *clientv3.Client, n *cluster.Node) uint64 {
	t.Helper()
	status, err := client.Status(ctx, n.ClientURL())
	if err != nil {
		t.Fatal(err)
	}
	return status.RaftTerm
}

// TestRestoreToFullVolume has no room for what is in the snapshot. It leaves nothing behind, neither in a new folder nor in one that was
// there.
func TestRestoreToFullVolume(t *testing.T) {
	t.Parallel()
	backup := leaveBackup(t, 40<<20)
	volume := t.TempDir()
	mountVolume(t, volume)
	file := fillVolume(t, volume)
	if err := unix.Truncate(file, volumeBytes(t, volume)-20<<20); err != nil {
		t.Fatal(err)
	}
	there := filepath.Join(volume, "there")
	if err := os.Mkdir(there, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{there, filepath.Join(volume, "new")} {
		r := offlineTool(t, 1, "snapshot", "restore", backup, "--data-dir", dir)
		if !strings.HasPrefix(r.Stderr, "Error: no space left for --data-dir "+dir+"\n") {
			t.Errorf("%s", r.Stderr)
		}
	}
	names, err := os.ReadDir(volume)
	left, errThere := os.ReadDir(there)
	if err != nil || errThere != nil || len(names) != 2 || len(left) != 0 {
		t.Errorf("left behind: %v and %v, %v, %v", names, left, err, errThere)
	}
}

func volumeBytes(t *testing.T, dir string) int64 {
	t.Helper()
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		t.Fatal(err)
	}
	return int64(s.Blocks) * s.Frsize
}

// TestSnapshotStatus reads a snapshot of a real etcd as etcdutl does, byte for byte.
func TestSnapshotStatus(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	etcd := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.Etcd(t)})
	for i := range 100 {
		put(t, etcd, fmt.Sprintf("key%02d", i%30), strings.Repeat("v", 100*i))
	}
	if _, err := etcd.Client().Delete(t.Context(), "key07"); err != nil {
		t.Fatal(err)
	}
	backup := filepath.Join(t.TempDir(), "backup.db")
	r := cluster.Run(t, cluster.Etcdctl(t), []string{"--endpoints", etcd.Nodes[0].ClientAddr, "snapshot", "save", backup}, time.Minute)
	if r.Code != 0 {
		t.Fatalf("etcdctl snapshot save: exit code %d\n%s", r.Code, r.Stderr)
	}
	for _, format := range []string{"simple", "fields", "json", "table"} {
		args := []string{"snapshot", "status", backup, "-w", format}
		want := cluster.Run(t, cluster.Etcdutl(t), args, time.Minute)
		if got := offlineTool(t, 0, args...); want.Code != 0 || got.Stdout != want.Stdout {
			t.Errorf("%s: %q, etcdutl says %q (exit code %d)", format, got.Stdout, want.Stdout, want.Code)
		}
	}
}
