package raftnode_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/quorumkv/quorumkv/internal/pacing"
	"github.com/quorumkv/quorumkv/raftnode"
)

// TestCompactionFlushesWhileIdle: what a physical compaction deletes is committed as it goes, although nothing is applied
// any more that would cause a commit. Else it would gather in memory.
func TestCompactionFlushesWhileIdle(t *testing.T) {
	commits := 0
	cfg := raftnode.Config{Pacer: &busyPacer{}, Observe: raftnode.Observer{BackendCommit: func(time.Duration) { commits++ }}}
	c := newCluster(t, 1, cfg)
	n := c.nodes[0]
	const batch, batches = 1_000, 25
	for range batches {
		for k := range batch {
			n.propose("", putRequest(fmt.Sprint(k), "v"))
		}
		c.settle()
	}
	c.tick(2, n)
	c.take()
	n.propose("compact", compactRequest(batch*batches+1))
	c.settle()
	if out := c.take(); !strings.Contains(out, "compact: done") {
		t.Fatal(out)
	}
	c.tick(2, n) // commits the compaction itself
	before := commits
	c.tick(200, n) // deletes most of the revisions
	if commits == before {
		t.Errorf("%d revisions deleted, and no commit", batch*(batches-1)-n.raft.Status().CompactionRows)
	}
	n.raft.AwaitCompaction(func() { n.say("compacted") })
	c.tick(50, n)
	if out := c.take(); !strings.Contains(out, "compacted") {
		t.Error("the end of the compaction was not told: ", out)
	}
}

func TestStatusIsCurrentAfterPhysicalCompaction(t *testing.T) {
	c, n := compactedCluster(t, 100, 4<<10)
	var published int64
	n.raft.AwaitCompaction(func() { published = n.stat.FileBytesInUse })
	c.tick(5, n)
	if final := n.stat.FileBytesInUse; published != final {
		t.Errorf("the status had %d bytes in use at the response, and %d later", published, final)
	}
}

// compactedCluster returns a single node with rows of the given size that wait for removal.
func compactedCluster(t *testing.T, rows, size int) (*cluster, *node) {
	t.Helper()
	return compactedClusterWith(t, raftnode.Config{}, rows, size)
}

func compactedClusterWith(t *testing.T, cfg raftnode.Config, rows, size int) (*cluster, *node) {
	t.Helper()
	c := newCluster(t, 1, cfg)
	n := c.nodes[0]
	for range rows + 1 {
		n.propose("", putRequest("old", strings.Repeat("v", size)))
	}
	c.settle()
	n.propose("", compactRequest(n.view.KV.Revision()))
	c.settle()
	if n.stat.CompactionRows != rows || n.stat.CompactionBytes < int64(rows*size) {
		t.Fatalf("backlog of %d rows and %d bytes, want %d rows of %d bytes each", n.stat.CompactionRows, n.stat.CompactionBytes, rows, size)
	}
	return c, n
}

// No time passes here, as if writes were infinitely fast: the backlog shrinks by more than is written, in rows and in bytes.
func TestWritesRemoveCompactedRows(t *testing.T) {
	for _, sizes := range []struct{ old, new int }{{16, 16}, {16, 2_000}, {2_000, 16}} {
		const writes = 10
		_, n := compactedCluster(t, 2_000, sizes.old)
		before, live := n.stat, n.view.KV.LiveBytes()
		n.fill(writes, sizes.new)
		rows, bytes := before.CompactionRows-n.stat.CompactionRows, before.CompactionBytes-n.stat.CompactionBytes
		if written := n.view.KV.LiveBytes() - live; rows < 2*writes || bytes < written || n.stat.CompactionRows == 0 {
			t.Errorf("values %+v: %d writes of %d bytes removed %d rows of %d bytes", sizes, writes, written, rows, bytes)
		}
	}
}

// Removing a row rewrites its neighbors, so a small write must not pay for whole large rows.
func TestSmallWritesRemoveFewLargeRows(t *testing.T) {
	const writes, size = 80, 64 << 10
	_, n := compactedCluster(t, 200, size)
	before := n.stat.CompactionRows
	n.fill(writes, 16)
	if removed, want := before-n.stat.CompactionRows, writes*(8<<10)/size; removed != want {
		t.Errorf("%d small writes removed %d rows of %d bytes, want %d", writes, removed, size, want)
	}
}

// However long a commit takes, the background removal does not fill the backlog at which applying pauses.
func TestCompactionYieldsToWritesOnASlowDisk(t *testing.T) {
	c := newCluster(t, 1, raftnode.Config{Memory: 256 << 20}) // applying pauses at 16 MiB of removed rows
	n := c.nodes[0]
	n.fill(110, 256<<10)
	n.propose("", compactRequest(n.view.KV.Revision()))
	c.settle()
	n.held["flush"] = true
	c.tick(30, n) // enough to remove all rows
	if acked := n.fill(5, 16); acked != 5 {
		t.Fatalf("%d of 5 writes were acknowledged during the commit, with %d rows left to remove", acked, n.stat.CompactionRows)
	}
	n.held["flush"] = false
	c.tick(30, n)
	if left := n.raft.Status().CompactionRows; left != 0 {
		t.Errorf("%d rows are left after the disk has recovered", left)
	}
}

// Without pressure, the removal does not wait for ticks.
func TestCompactionUsesIdleTime(t *testing.T) {
	c, n := compactedCluster(t, 3_000, 16)
	c.tick(1, n)
	if left := n.raft.Status().CompactionRows; left != 0 {
		t.Errorf("%d rows are left after the first tick", left)
	}
}

// busyPacer asks for a pause of one tick after every slice, and records the latencies of writes.
type busyPacer struct{ writes []time.Duration }

func (p *busyPacer) Observe(_ pacing.Kind, latency time.Duration) {
	p.writes = append(p.writes, latency)
}

func (*busyPacer) Pause(pacing.Tolerance, time.Duration) time.Duration { return tick }

// Under pressure, a pause follows every slice, even if a client waits. A slice has fewer rows if they are large.
func TestCompactionPauses(t *testing.T) {
	for _, tc := range []struct{ rows, size, slice int }{{3_000, 16, 100}, {100, 256 << 10, 4}} {
		c, n := compactedClusterWith(t, raftnode.Config{Pacer: &busyPacer{}}, tc.rows, tc.size)
		n.raft.AwaitCompaction(func() {})
		c.settle()
		c.tick(4, n)
		if removed := tc.rows - n.raft.Status().CompactionRows; removed != 5*tc.slice {
			t.Errorf("%+v: %d rows were removed in five slices", tc, removed)
		}
	}
}

func TestPacerHearsTheLatencyOfWrites(t *testing.T) {
	pacer := &busyPacer{}
	c, n := alone(t, raftnode.Config{Pacer: pacer})
	pacer.writes, n.held["wal"] = nil, true
	n.propose("", putRequest("k", "v"))
	c.settle()
	c.tick(3, n)
	n.held["wal"] = false
	if c.settle(); len(pacer.writes) != 1 || pacer.writes[0] != 3*tick {
		t.Errorf("a write waited for the WAL for three ticks, and the pacer heard %v", pacer.writes)
	}
}

// Without a further write, the end of a compaction frees its pages, and nothing refers to the view that has the removed rows.
func TestIdleNodeReleasesCompactedState(t *testing.T) {
	c, n := compactedCluster(t, 2_000, 400)
	old := weak.Make(n.view.KV)
	c.tick(2, n)
	inUse := n.stat.FileBytesInUse
	c.tick(10, n)
	if n.stat.CompactionRows > 0 || n.stat.CompactionBytes > 0 || n.stat.FileBytesInUse > inUse/4 {
		t.Errorf("%d rows of %d bytes wait, and %d of %d bytes of the file are still in use",
			n.stat.CompactionRows, n.stat.CompactionBytes, n.stat.FileBytesInUse, inUse)
	}
	runtime.GC()
	if old.Value() != nil {
		t.Error("the view from before the compaction is still in memory")
	}
}
