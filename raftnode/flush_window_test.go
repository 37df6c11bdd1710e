package raftnode_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
)

const sparseRows = 1000

// sparselyCompacted returns a single node on which sparseRows rows wait for removal, each in a page of its own.
func sparselyCompacted(t *testing.T, cfg raftnode.Config) (*cluster, *node) {
	t.Helper()
	c := newCluster(t, 1, cfg)
	n := c.nodes[0]
	for _, stride := range []int{1, 8} {
		for k := 0; k < 8*sparseRows; k += stride {
			n.propose("", putRequest(fmt.Sprint(k), strings.Repeat("v", 500)))
		}
		c.tick(2, n)
	}
	n.propose("", compactRequest(n.view.KV.Revision()))
	c.settle()
	return c, n
}

func TestCommitsFollowTheSpeedOfTheDisk(t *testing.T) {
	compact := func(perPage time.Duration) (commits []time.Duration) {
		c, n := sparselyCompacted(t, raftnode.Config{Observe: raftnode.Observer{BackendCommit: func(d time.Duration) { commits = append(commits, d) }}})
		commits = nil
		n.raft.OnStateWrite(func() error { n.now += perPage; return nil })
		n.raft.AwaitCompaction(func() { n.say("compacted") })
		c.tick(50, n)
		c.expect("compacted")
		return commits
	}
	slow, fast := compact(2*time.Millisecond), compact(10*time.Microsecond)
	if slices.Max(slow) > 150*time.Millisecond || len(fast) >= len(slow) {
		t.Errorf("commits at 500 IOPS: %v; on a fast disk: %v", slow, fast)
	}
}

// Large leaves never fill the window exactly. It must grow nevertheless.
func TestRemovalWindowGrowsWithLargeLeaves(t *testing.T) {
	const rows = 150
	commits := 0
	c, n := alone(t, raftnode.Config{Observe: raftnode.Observer{BackendCommit: func(time.Duration) { commits++ }}})
	for i := range rows {
		n.propose("", putRequest("head", "v"))
		n.propose("", putRequest(fmt.Sprint(i), strings.Repeat("v", 32<<10)))
	}
	c.tick(2, n)
	n.propose("", compactRequest(n.view.KV.Revision()))
	c.settle()
	commits = 0
	n.raft.AwaitCompaction(func() { n.say("compacted") })
	c.tick(5, n)
	c.expect("compacted")
	t.Logf("%d commits for %d rows", commits, rows)
	if commits > rows/5 {
		t.Error("the window does not grow")
	}
}

func TestWritesExceedTheWindowOnlyWhenCompactionIsBehind(t *testing.T) {
	const writes = 100
	c, n := sparselyCompacted(t, raftnode.Config{FlushOps: writes, Pacer: &busyPacer{}})
	n.raft.OnStateWrite(func() error { n.held["flush"] = true; return nil }) // after one commit, which postpones rows
	removed := func() int {
		before := n.stat.CompactionRows
		n.fill(writes, 16)
		return before - n.stat.CompactionRows
	}
	removed() // fills the current flush and the next one
	if rows := removed(); rows != 0 {
		t.Errorf("writes added %d rows to a full flush", rows)
	}
	n.propose("", compactRequest(n.view.KV.Revision()))
	c.settle()
	if rows := removed(); rows < 2*writes {
		t.Errorf("%d writes removed %d rows after a second compaction", writes, rows)
	}
}

// A commit that does not fit deletes fewer compacted rows, or none. A physical compaction ends only when all of them are deleted.
func TestCompactionOnAFullDisk(t *testing.T) {
	var pages, freePages, commits int
	c, n := sparselyCompacted(t, raftnode.Config{Observe: raftnode.Observer{BackendCommit: func(time.Duration) { pages, commits = 0, commits+1 }}})
	n.raft.OnStateWrite(func() error {
		if pages++; pages <= freePages || commits > 30 { // the rest would only take time
			return nil
		}
		pages = 0
		return &os.PathError{Op: "write", Path: "db", Err: syscall.ENOSPC}
	})
	freePages, commits = 3, 0 // for the applied index
	n.raft.AwaitCompaction(func() { n.say("compacted") })
	c.tick(20, n)
	n.export("backup")
	c.settle()
	said := c.take()
	if !strings.Contains(said, "backup: revision") || strings.Contains(said, "compacted") || n.stat.CompactionRows != sparseRows || commits > 10 {
		t.Fatalf("%d rows are left after %d commits:\n%s", n.stat.CompactionRows, commits, said)
	}
	freePages = 16
	c.tick(20, n)
	c.expect("compacted")
	if n.stat.CompactionRows != 0 {
		t.Errorf("%d rows are left", n.stat.CompactionRows)
	}
}

func TestFlushBehindIsPublished(t *testing.T) {
	c, n := alone(t, raftnode.Config{})
	n.held["flush"] = true
	if n.fill(2, 1<<20); n.stat.FlushBehind {
		t.Error("two large values hold up bulk writes")
	}
	for range 10 {
		for range 1000 {
			n.propose("", putRequest("k", "v"))
		}
		c.settle()
	}
	c.take()
	during := n.stat.FlushBehind
	n.held["flush"] = false
	if c.settle(); !during || n.stat.FlushBehind {
		t.Errorf("FlushBehind is %t during the commit, and %t after it:\n%s", during, n.stat.FlushBehind, c.take())
	}
}
