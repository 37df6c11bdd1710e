package raftnode_test

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// TestOpenFailureClosesFiles: a node whose log does not open leaves the hard state closed.
func TestOpenFailureClosesFiles(t *testing.T) {
	c := newCluster(t, 1, raftnode.Config{})
	n := c.nodes[0]
	n.crash(false)
	open := 0
	n.fault = func(op memfs.Op) error {
		switch {
		case strings.HasPrefix(op.Name, "wal"):
			return errors.New("input/output error")
		case op.Name == "hardstate" && op.Kind == memfs.OpOpen:
			open++
		case op.Name == "hardstate" && op.Kind == memfs.OpClose:
			open--
		}
		return nil
	}
	n.open()
	if out := c.take(); !strings.Contains(out, "does not open: open write-ahead log") {
		t.Fatal(out)
	}
	if open != 0 {
		t.Errorf("hard state is left open %d times", open)
	}
}

// TestContradictions refuses files that are sound and do not belong together, as after a restore of some of them: the node
// would break promises that it has forgotten, or serve what the log does not lead to.
func TestContradictions(t *testing.T) {
	for _, c := range []struct {
		name    string
		replace func(n *node) error
		says    string
	}{
		{"hard state older than the log", func(n *node) error {
			f, err := wal.CreateHardState(n.fs, wal.HardState{Term: 1, BootEpoch: 1})
			return errors.Join(err, f.Close())
		}, "hard state is at term 1, but the WAL has entries of term 2"},
		{"log of another history than the state", func(n *node) error {
			return replaceLog(n, wal.Snapshot{Index: n.stat.Applied, Term: 1})
		}, "state file has applied index 3 of term 2, but the WAL has term 1 at that index"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := newCluster(t, 3, raftnode.Config{SegmentBytes: 8 << 10})
			cluster.tick(10, cluster.nodes...)
			cluster.node(1).fill(1, 10)
			cluster.tick(2, cluster.nodes...)
			n := cluster.node(3)
			n.raft.Stop(func(error) {})
			cluster.settle()
			n.crash(false)
			if err := c.replace(n); err != nil {
				t.Fatal(err)
			}
			cluster.take()
			before := stateContent(t, n)
			n.open()
			if out := cluster.take(); n.raft != nil || !strings.Contains(out, c.says) {
				t.Errorf("opened: %v\n%s", n.raft != nil, out)
			}
			if !bytes.Equal(stateContent(t, n), before) {
				t.Error("the refused start has changed the state file")
			}
		})
	}
}

// TestLoneMemberWithShortLog: the refusal says that nothing was changed, which has to be true of the state file.
func TestLoneMemberWithShortLog(t *testing.T) {
	c := newCluster(t, 1, raftnode.Config{SegmentBytes: 8 << 10})
	n := c.nodes[0]
	c.tick(10, n)
	n.fill(1, 10)
	n.raft.Stop(func(error) {})
	c.settle()
	n.crash(false)
	if err := replaceLog(n, wal.Snapshot{Index: 1, Term: 1}); err != nil {
		t.Fatal(err)
	}
	before := stateContent(t, n)
	n.open()
	if out := c.take(); n.raft != nil || !strings.Contains(out, "nothing was changed") {
		t.Fatalf("opened: %v\n%s", n.raft != nil, out)
	}
	if !bytes.Equal(stateContent(t, n), before) {
		t.Error("the refused start has changed the state file")
	}
}

// replaceLog gives a node an empty log that begins behind base.
func replaceLog(n *node, base wal.Snapshot) error {
	id, err := wal.LoadIdentity(n.fs)
	if err != nil {
		return err
	}
	return wal.Rebuild(n.fs, datadir.WAL, wal.Config{SegmentBytes: 8 << 10, Seed: id.Incarnation}, base, nil, base.Index)
}

func stateContent(t *testing.T, n *node) []byte {
	t.Helper()
	content, err := os.ReadFile(n.fs.MapPath("state/0000000000000001/db"))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// TestUnused: a cluster has begun once its first leader has written an entry, and stays so when nodes start again.
func TestUnused(t *testing.T) {
	c := newCluster(t, 3, raftnode.Config{})
	for _, n := range c.nodes {
		if !n.raft.Unused() || n.raft.Met(n.id%3+1) {
			t.Errorf("node %d before anything has happened: unused %v, met another %v", n.id, n.raft.Unused(), n.raft.Met(n.id%3+1))
		}
	}
	c.tick(20, c.nodes...)
	for _, n := range c.nodes {
		if n.raft.Unused() {
			t.Errorf("node %d is unused, and %s", n.id, role(n.stat))
		}
		n.crash(false)
		n.open()
		if n.raft.Unused() {
			t.Errorf("node %d is unused after a restart", n.id)
		}
	}
	if !c.nodes[0].raft.Met(2) {
		t.Error("the leader has met nobody")
	}
}

func TestLaterStartsDoNotBlameTheDiskForATornWrite(t *testing.T) {
	var log bytes.Buffer
	c := newCluster(t, 1, raftnode.Config{SegmentBytes: 64 << 10, Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
	n := c.node(1)
	c.tick(20, n)
	n.fault = func(op memfs.Op) error {
		if op.Kind == memfs.OpWrite && strings.HasPrefix(op.Name, "wal/") && op.Len > 200 {
			return &memfs.Short{N: 100, Err: errors.New("power cut")} // the frame's header survives
		}
		return nil
	}
	n.fill(1, 300)
	c.settle()
	n.fault = nil
	for range 3 {
		n.crash(false)
		n.open()
		c.tick(20, n)
	}
	if text := log.String(); strings.Count(text, "ends in a torn write") != 1 || strings.Contains(text, "no needed entries") {
		t.Error(text)
	}
}
