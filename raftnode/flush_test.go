package raftnode_test

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/wal"
)

const flushTicks = int(raftnode.DefaultFlushInterval / tick)

// rarelyFlushing returns a single node with the default flush interval that has just flushed, and the number of its commits since then.
func rarelyFlushing(t *testing.T, cfg raftnode.Config) (_ *cluster, _ *node, commits *int) {
	t.Helper()
	commits = new(int)
	cfg.FlushInterval, cfg.CheckInterval, cfg.SegmentBytes, cfg.BallastBytes = raftnode.DefaultFlushInterval, never, 64<<10, -1
	cfg.Observe.BackendCommit = func(time.Duration) { *commits++ }
	c := newCluster(t, 1, cfg)
	n := c.nodes[0]
	n.fill(1, 1)
	c.tick(flushTicks, n)
	if *commits != 1 {
		t.Fatalf("%d commits in the first interval, want 1", *commits)
	}
	*commits = 0
	c.take()
	return c, n, commits
}

func TestLightLoadIsFlushedOncePerInterval(t *testing.T) {
	c, n, commits := rarelyFlushing(t, raftnode.Config{})
	for range flushTicks { // five puts a second, for two intervals
		n.fill(1, 500)
		c.tick(2, n)
	}
	if *commits != 2 {
		t.Errorf("%d commits in two intervals, want 2", *commits)
	}
	c.tick(2*flushTicks, n)
	if *commits != 2 {
		t.Errorf("%d commits while idle", *commits-2)
	}
}

func TestUrgentFlushes(t *testing.T) {
	failingTxn := encode(&pb.InternalRaftRequest{Txn: &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: []byte("absent"), Result: pb.Compare_GREATER, TargetUnion: &pb.Compare_Version{}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("k"), Value: make([]byte, 1<<20)}}}},
	}})
	for _, tc := range []struct {
		name  string
		cause func(*node)
	}{
		{"the log has enough entries to be compacted", func(n *node) { n.fill(20, 1) }},
		{"large entries change nothing", func(n *node) { n.propose("txn", failingTxn) }},
		{"large values", func(n *node) { n.fill(2, 512<<10) }},
		{"compaction", func(n *node) {
			n.fill(1, 1)
			n.propose("compact", compactRequest(n.view.KV.Revision()))
		}},
		{"membership change", func(n *node) { n.propose("update", apply.UpdateRequest(1, []string{peerURL(9)})) }},
		{"shutdown", func(n *node) {
			n.fill(1, 1)
			n.raft.Stop(func(error) {})
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, n, _ := rarelyFlushing(t, raftnode.Config{SnapshotEntries: 20})
			tc.cause(n)
			c.settle()
			c.tick(5, n)
			applied := n.stat.Applied
			n.crash(false)
			if inFile := n.stateIndex(); inFile != applied {
				t.Errorf("the state file is at index %d, want %d\n%s", inFile, applied, c.take())
			}
		})
	}
}

// stateIndex returns the applied index in the state file of a node that is down.
func (n *node) stateIndex() uint64 {
	n.c.t.Helper()
	db, err := backend.OpenReadOnly(n.fs, "state")
	if err != nil {
		n.c.t.Fatal(err)
	}
	defer db.Close()
	state, err := apply.Inspect(db)
	if err != nil {
		n.c.t.Fatal(err)
	}
	return state.Index
}

func TestFullDiskIsRetriedEverySecond(t *testing.T) {
	c, n, commits := rarelyFlushing(t, raftnode.Config{FlushOps: 5})
	full := true
	n.raft.OnStateWrite(func() error {
		if full {
			return &os.PathError{Op: "write", Path: "db", Err: syscall.ENOSPC}
		}
		return nil
	})
	n.fill(5, 1)
	c.tick(15, n)
	if n.fill(1, 1) != 0 || *commits != 0 {
		t.Fatalf("a write was accepted on a full disk, or one of %d commits", *commits)
	}
	full = false
	c.tick(10, n)
	if *commits == 0 {
		t.Error("no commit within a second after space was freed")
	}
	c.tick(10, n)
	if n.fill(1, 1) != 1 {
		t.Error("writes are still rejected")
	}
}

// The entries that are applied during a commit are not in the state file for a long time, and the log must keep them.
func TestLogKeepsUnflushedEntries(t *testing.T) {
	c, n, _ := rarelyFlushing(t, raftnode.Config{SnapshotEntries: 20, CatchUpEntries: 1})
	n.held["flush"] = true
	n.fill(20, 10<<10)
	c.tick(2, n)
	n.fill(15, 10<<10)
	n.held["flush"] = false
	c.tick(10, n)
	if n.stat.First < 20 {
		t.Fatalf("the log starts at index %d: it was not compacted", n.stat.First)
	}
	revision := n.view.KV.Revision()
	n.crash(true)
	n.open()
	c.tick(20, n)
	if out := c.take(); n.view == nil || n.view.KV.Revision() != revision || strings.Contains(out, "FAILED") {
		t.Errorf("revision %d did not survive a power loss:\n%s", revision, out)
	}
}

// The state file does not prove that a recent write was synced, so the seal must survive a power loss.
func TestCorruptLastWriteIsDetectedBeforeTheFlush(t *testing.T) {
	c, n, _ := rarelyFlushing(t, raftnode.Config{})
	n.propose("put", putRequest("k", "canary"))
	c.settle()
	c.tick(1, n)
	disk := n.fs.Durable()
	for _, name := range n.files("wal") {
		if at := bytes.Index(disk.Peek(name), []byte("canary")); at >= 0 {
			disk.Rot(name, int64(at), 1, func(p []byte) { p[0] ^= 1 })
		}
	}
	_, _, err := wal.Open(disk, "wal", wal.Config{Seed: n.raft.Incarnation()}, 0)
	if _, ok := errors.AsType[*wal.CorruptError](err); !ok {
		t.Errorf("open the WAL: %v, want a CorruptError", err)
	}
}

// A member that restarts without a quorum applies its log up to the commit index that it has recorded. That must cover a write whose
// commit was slower than the seal. The sizes move the write across the end of a segment, where a second seal has no room.
func TestLoneSurvivorHasAllCommittedWrites(t *testing.T) {
	const segmentBytes = 4 << 10
	flushed := 0
	for size := segmentBytes - 1000; size < segmentBytes-750; size += 48 {
		commits := 0
		c := newCluster(t, 3, raftnode.Config{
			FlushInterval: raftnode.DefaultFlushInterval, CheckInterval: never, SegmentBytes: segmentBytes, BallastBytes: -1,
			Observe: raftnode.Observer{BackendCommit: func(time.Duration) { commits++ }},
		})
		c.tick(15, c.nodes...)
		commits = 0
		c.holds = []filter{{kind: "MsgAppResp"}, {kind: "MsgHeartbeatResp"}}
		c.node(1).propose("put", putRequest("k", strings.Repeat("v", size)))
		c.tick(2, c.nodes...)
		c.holds = nil
		for _, e := range c.network {
			e.held = false
		}
		c.tick(4, c.nodes...)
		c.expect("put: done at revision 2")
		flushed += min(commits, 1)
		for _, n := range c.nodes {
			n.crash(true)
		}
		for _, n := range c.nodes {
			n.open()
			b := n.export("snapshot")
			c.tick(30, n)
			c.expect("snapshot: revision 2")
			b.read()
			n.crash(false)
		}
	}
	if flushed == 0 || flushed > 2 {
		t.Errorf("the state file was committed for %d sizes, want only the one or two that fill the segment", flushed)
	}
}

// A failed commit of a large state file takes long. Its retries must leave time for other work, and still notice free space soon.
func TestSlowFailedCommitIsRetriedLessOften(t *testing.T) {
	for took, want := range map[time.Duration]time.Duration{tick: time.Second, 2 * time.Second: 8 * time.Second, time.Minute: 30 * time.Second} {
		c, n, _ := rarelyFlushing(t, raftnode.Config{FlushOps: 5})
		var attempts []time.Duration
		n.raft.OnStateWrite(func() error {
			attempts = append(attempts, n.now)
			n.now += took
			return &os.PathError{Op: "write", Path: "db", Err: syscall.ENOSPC}
		})
		n.fill(5, 1)
		failedAt := n.now
		attempts = nil
		if c.tick(int(want/tick)-1, n); len(attempts) > 0 {
			t.Errorf("a commit that took %v was retried after %v, want %v", took, attempts[0]-failedAt, want)
		}
		if c.tick(2, n); len(attempts) == 0 {
			t.Errorf("a commit that took %v was not retried after %v", took, want)
		}
	}
}
