package raftnode_test

import (
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
	"github.com/quorumkv/quorumkv/storage/founding"
)

// changes are what a continuous backup has after its snapshot.
type changes []chain.Record

func (c *changes) Read() (next chain.Record, err error) {
	if len(*c) == 0 {
		return next, io.EOF
	}
	next, *c = (*c)[0], (*c)[1:]
	return next, nil
}

// newRestored makes the disks of a cluster from a snapshot in which a is 1, and from what came later. None was ever started.
func newRestored(t *testing.T, nodes int, later ...chain.Record) *cluster {
	t.Helper()
	c := newDisks(t, nodes, raftnode.Config{})
	s := fakesnapshot.New()
	s.Put(&mvccpb.KeyValue{Key: []byte("a"), Value: []byte("1"), CreateRevision: 7, ModRevision: 7, Version: 1})
	name := filepath.Join(t.TempDir(), "snapshot.db")
	if err := s.Write(name); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		t.Fatal(err)
	}
	source, err := convert.Open(file, info.Size(), false, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	var disks []env.FS
	for _, n := range c.nodes {
		disks = append(disks, n.fs)
	}
	if _, err := source.Found(disks, founding.Cluster{ID: 1, Members: c.cfg.Members}, convert.Options{
		Backend: backend.Options{MapBytes: 1 << 20, NoSync: true}, Revisions: convert.Revisions{Exact: true},
		Rand: rand.New(rand.NewPCG(1, 1)), Copied: func(int) {}, Together: env.OneByOne,
		Later: func(int64) (convert.Changes, error) { return (*changes)(&later), nil },
	}); err != nil {
		t.Fatal(err)
	}
	return c
}

// TestRestoredCluster starts a cluster of which only one member still has the state. The others fetch it, while nobody leads yet. Whoever
// loses the state later fetches it, too, and never begins with an empty one.
func TestRestoredCluster(t *testing.T) {
	c := newRestored(t, 3)
	for _, n := range c.nodes[1:] {
		if err := n.fs.Remove("state/CURRENT"); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.nodes {
		n.open()
	}
	c.settle()
	c.tick(30, c.nodes...)
	for _, n := range c.nodes {
		n.read("a")
		c.settle()
		if out := c.take(); !strings.Contains(out, `get a: "1" at revision 7`) {
			t.Fatalf("node %d: %s", n.id, out)
		}
	}
	for _, n := range c.nodes {
		n.crash(false)
		if err := n.fs.Remove("state/CURRENT"); err != nil {
			t.Fatal(err)
		}
		n.open()
		c.settle()
		c.tick(30, c.nodes...)
		c.take()
		n.read("a")
		c.settle()
		if out := c.take(); !strings.Contains(out, `get a: "1" at revision 7`) {
			t.Errorf("node %d, after the loss of its state: %s", n.id, out)
		}
	}
}

// TestRestoredLease restores a chain with a lease of one second, an hour after its key was put: no time passes while changes are repeated,
// so the key is there, and goes when the lease has had its time in the new cluster.
func TestRestoredLease(t *testing.T) {
	hourAgo := time.Date(2026, 12, 18, 15, 30, 0, 0, time.UTC)
	put := &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte("b"), Value: []byte("2"), CreateRevision: 8, ModRevision: 8, Version: 1, Lease: 5}}
	c := newRestored(t, 1, chain.Record{Time: hourAgo, Lease: &pb.LeaseGrantRequest{ID: 5, TTL: 1}},
		chain.Record{Time: hourAgo, Revision: &pb.WatchResponse{Events: []*mvccpb.Event{put}}})
	n := c.nodes[0]
	n.now += time.Hour
	n.open()
	c.settle()
	n.read("b")
	c.settle()
	if out := c.take(); !strings.Contains(out, `get b: "2" at revision 8`) {
		t.Fatal(out)
	}
	c.tick(50, n)
	n.read("b")
	c.settle()
	if out := c.take(); !strings.Contains(out, "get b: none at revision 9") {
		t.Errorf("the lease does not end: %s", out)
	}
}

// TestRestoredAlone has nobody to fetch a lost state from. It must not begin anew either.
func TestRestoredAlone(t *testing.T) {
	c := newRestored(t, 1)
	n := c.nodes[0]
	n.open()
	c.settle()
	n.propose("put b", putRequest("b", "2"))
	c.settle()
	if out := c.take(); !strings.Contains(out, "put b: done at revision 8") {
		t.Fatal(out)
	}
	n.crash(false)
	if err := n.fs.Remove("state/CURRENT"); err != nil {
		t.Fatal(err)
	}
	n.open()
	if out := c.take(); n.raft != nil || !strings.Contains(out, "state file is lost") {
		t.Errorf("without its state: %s", out)
	}
}
