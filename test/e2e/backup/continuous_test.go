package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/workload"
)

func follow(t *testing.T, c *cluster.Cluster, folder string) *cluster.Command {
	t.Helper()
	args := []string{"--endpoints", strings.Join(c.Endpoints(), ","), "backup", "run", "--to", folder}
	return cluster.Background(t, cluster.Quorumctl(t), args)
}

func startLoad(t *testing.T, c *cluster.Cluster) *workload.Load {
	t.Helper()
	cfg := workload.Config{Any: c.Client(), Writers: 4, Timeout: 2 * time.Second}
	for i, n := range c.Nodes {
		cfg.Targets = append(cfg.Targets, workload.Target{Client: c.Client(i), Generation: n.Generation})
	}
	load := workload.Start(cfg)
	t.Cleanup(load.Stop)
	return load
}

func awaitAcks(t *testing.T, load *workload.Load) {
	t.Helper()
	if err := load.AwaitAcks(500, patience); err != nil {
		t.Fatal(err)
	}
}

// stop ends a run by a signal, and expects a clean end.
func stop(t *testing.T, run *cluster.Command, s unix.Signal) {
	t.Helper()
	run.Signal(s)
	if code, output := run.AwaitExit(patience); code != 0 {
		t.Errorf("after %v: exit code %d\n%s", s, code, output)
	}
}

// TestContinuous kills members in turn under load, and stops and starts the backup, which must have every revision in the end, as
// a watch tells them.
func TestContinuous(t *testing.T) { sources(t, testContinuous) }

func testContinuous(t *testing.T, server cluster.Program) {
	c := cluster.Start(t, cluster.Config{Program: server})
	folder := filepath.Join(t.TempDir(), "backups")
	load := startLoad(t, c)
	run := follow(t, c, folder)
	run.AwaitLine("is up to date", patience)
	for i := range 3 {
		c.Nodes[i].Kill()
		awaitAcks(t, load)
		c.Nodes[i].Start()
		awaitAcks(t, load)
		if i > 0 {
			if i == 1 {
				stop(t, run, unix.SIGTERM)
			} else {
				run.Signal(unix.SIGKILL)
				run.AwaitExit(patience)
			}
			awaitAcks(t, load)
			run = follow(t, c, folder)
			run.AwaitLine("is up to date", patience)
		}
	}
	load.Stop()
	c.AwaitEqual()
	revision := c.Revision(0)
	var newest backup.State
	for late := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		repo := backup.Directory(folder)
		heads, err := repo.Heads(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		all, err := repo.Examine(t.Context(), heads, backup.ExamineOptions{})
		if err != nil || len(all) != 1 {
			t.Fatalf("%d chains, %v\n%v", len(all), err, run.Lines())
		}
		if newest = all[0]; newest.Last >= revision {
			break
		}
		if time.Now().After(late) {
			t.Fatalf("it stays at revision %d of %d: %v\n%v", newest.Last, revision, newest.Damage, run.Lines())
		}
	}
	stop(t, run, unix.SIGINT)
	ctl(t, c, 0, "backup", "status", folder)
	compare(t, c, folder, newest)
	restore(t, c, folder, revision)
}

// TestRunOnFullDisk begins where no snapshot has room, and goes on when there is. Meanwhile the server does not send one again and again.
func TestRunOnFullDisk(t *testing.T) {
	dir := t.TempDir()
	mount(t, dir, "size=8m")
	c := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t)})
	for i := range 16 {
		put(t, c, fmt.Sprint("k", i), strings.Repeat("v", 1<<20))
	}
	run := follow(t, c, filepath.Join(dir, "backups"))
	run.AwaitLine("no space left on device", patience)
	if err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_REMOUNT, "size=64m"); err != nil {
		t.Fatal(err)
	}
	run.AwaitLine("is up to date", patience)
	if lines := strings.Join(run.Lines(), "\n"); strings.Count(lines, "Saving a snapshot") != 1 || strings.Count(lines, "no space left") != 1 {
		t.Errorf("it says\n%s", lines)
	}
	stop(t, run, unix.SIGTERM)
	ctl(t, c, 0, "backup", "status", filepath.Join(dir, "backups"))
}

// restore makes a cluster of the backup, which must have the same history.
func restore(t *testing.T, c *cluster.Cluster, folder string, revision int64) {
	t.Helper()
	own := cluster.New(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t)})
	n := own.Nodes[0]
	ctl(t, c, 0, "snapshot", "restore", folder, "--data-dir", n.Dir, "--exact-revisions",
		"--initial-cluster", n.Name+"=http://"+n.PeerAddr)
	own.StartAll()
	want, err := c.Client(0).HashKV(t.Context(), c.Endpoints(0)[0], revision)
	if err != nil {
		t.Fatal(err)
	}
	got, err := own.Client().HashKV(t.Context(), own.Endpoints()[0], revision)
	if err != nil || got.Hash != want.Hash || got.CompactRevision != want.CompactRevision {
		t.Errorf("HashKV at revision %d is %v, want %v, %v", revision, got, want, err)
	}
}

// compare holds the revisions of a chain against those that a watch tells.
func compare(t *testing.T, c *cluster.Cluster, folder string, s backup.State) {
	t.Helper()
	h, err := s.History(os.DirFS(folder), s.Snapshot)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	var want []*clientv3.Event
	changes := c.Client().Watch(t.Context(), "", clientv3.WithFromKey(), clientv3.WithRev(s.Snapshot+1))
	for h.Last() < s.Last {
		r, err := h.Next()
		if err != nil {
			t.Fatal(err)
		}
		if r.Revision == nil {
			continue
		}
		for len(want) == 0 {
			w, ok := <-changes
			if !ok || w.Err() != nil {
				t.Fatalf("the watch ended: %v", w.Err())
			}
			want = w.Events
		}
		n := len(r.Revision.Events)
		if n > len(want) || !slices.EqualFunc(r.Revision.Events, want[:n], func(a *mvccpb.Event, b *clientv3.Event) bool {
			return proto.Equal(a, (*mvccpb.Event)(b))
		}) {
			t.Fatalf("revision %d is %v, the watch has %v", r.Number(), r.Revision, want)
		}
		want = want[n:]
	}
	t.Logf("compared revisions %d to %d", s.Snapshot+1, s.Last)
}
