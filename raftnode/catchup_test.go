package raftnode_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
)

// catchUp is a cluster of three under steady writes, whose third member needs a snapshot.
type catchUp struct {
	*cluster
	leader, follower *node
	copies           int // that were made
}

const (
	catchUpValueBytes  = 1 << 10
	catchUpMaxLogBytes = 16 << 10
)

// newCatchUp writes a state of about that many bytes while the follower is down. The follower is left down.
func newCatchUp(t *testing.T, stateBytes int, logBytes uint64) *catchUp {
	t.Helper()
	c := &catchUp{}
	c.cluster = newCluster(t, 3, raftnode.Config{
		LogBytes: catchUpMaxLogBytes / 2, MaxLogBytes: catchUpMaxLogBytes, CatchUpLogBytes: logBytes, ChunkBytes: 64 << 10,
		SegmentBytes: 1 << 20, BallastBytes: -1, CheckInterval: never, FlushInterval: time.Second, ScrubRate: -1,
		Observe: raftnode.Observer{Snapshot: func(time.Duration) { c.copies++ }},
	})
	c.leader, c.follower = c.node(1), c.node(3)
	c.tick(10, c.nodes...)
	c.follower.crash(false)
	c.leader.fill(stateBytes/(256<<10), 256<<10)
	for i := 0; c.leader.stat.First <= c.follower.stat.Last+1; i++ {
		if i > 400 {
			t.Fatal("the log is kept for ever for a member that is down")
		}
		c.write(1)
	}
	return c
}

// write lets that many seconds pass, with one put in each.
func (c *catchUp) write(seconds int) {
	c.t.Helper()
	for range seconds {
		if c.leader.fill(1, catchUpValueBytes) != 1 {
			c.t.Fatalf("a write failed:\n%s", c.take())
		}
		c.tick(10, c.up()...)
	}
}

// deliverChunk delivers the oldest chunk that is held back, and reports whether there was one.
func (c *catchUp) deliverChunk() bool {
	i := slices.IndexFunc(c.network, func(e *envelope) bool { return e.held })
	if i >= 0 {
		c.network[i].held = false
		c.settle()
	}
	return i >= 0
}

func (c *catchUp) expectCaughtUp() {
	c.t.Helper()
	c.write(2)
	if f := c.follower.stat; f.Applied != c.leader.stat.Applied || f.SnapshotsInstalled != 1 || c.copies > 1 {
		c.t.Errorf("the follower has applied %d of %d entries, after %d snapshots from %d copies", f.Applied, c.leader.stat.Applied,
			f.SnapshotsInstalled, c.copies)
	}
}

// Each step of a transfer takes longer than MaxLogBytes of writes, and one snapshot is enough.
func TestCatchUpUnderLoad(t *testing.T) {
	const seconds = 25
	for name, slowly := range map[string]func(*catchUp){
		"copy": func(c *catchUp) {
			c.leader.held["snap"] = true
			c.write(seconds)
			c.leader.held["snap"] = false
		},
		"transfer": func(c *catchUp) {
			c.holds = []filter{{kind: "SnapshotChunk"}}
			for range 2 * seconds {
				c.write(1)
				c.network = slices.CompactFunc(c.network, func(a, b *envelope) bool { return a.text == b.text })
				c.deliverChunk()
			}
			for c.holds = nil; c.deliverChunk(); {
			}
		},
		"staging": func(c *catchUp) {
			c.follower.held["snap"] = true
			for i := 0; !c.follower.raft.Staging(); i++ {
				if !c.follower.runJob("snap") {
					c.tick(1, c.nodes...)
				}
				if c.settle(); i > 1000 {
					c.t.Fatal("the follower does not get to staging")
				}
			}
			c.write(seconds)
			c.follower.held["snap"] = false
		},
		"member without a state": func(c *catchUp) {
			c.follower.crash(false)
			if err := c.follower.fs.Remove("state/CURRENT"); err != nil {
				c.t.Fatal(err)
			}
			c.follower.open()
			c.follower.held["apply"] = true // the installation
			c.write(seconds)
			c.follower.held["apply"] = false
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCatchUp(t, 2<<20, 512<<10)
			c.follower.open()
			slowly(c)
			c.expectCaughtUp()
			c.write(20)
			if s := c.leader.stat; (s.Last-s.First)*catchUpValueBytes > catchUpMaxLogBytes {
				t.Errorf("the log still has entries %d to %d", s.First, s.Last)
			}
		})
	}
}

func TestStalledReceiverReleasesTheLog(t *testing.T) {
	c := newCatchUp(t, 2<<20, 512<<10)
	c.cuts = []filter{{kind: "SnapshotChunk"}}
	c.follower.open()
	c.write(2)
	first := c.leader.stat.Last
	c.write(40)
	if c.copies == 0 || c.leader.stat.First <= first {
		t.Errorf("the log still starts at %d, after %d copies", c.leader.stat.First, c.copies)
	}
	c.cuts, c.copies = nil, 0
	c.write(15)
	c.expectCaughtUp()
}

func TestLogForCatchUpIsBounded(t *testing.T) {
	const bound = 2 * catchUpMaxLogBytes
	c := newCatchUp(t, 1<<20, bound)
	c.leader.held["snap"] = true
	c.follower.open()
	most := uint64(0)
	for range 60 {
		c.write(1)
		most = max(most, (c.leader.stat.Last-c.leader.stat.First)*catchUpValueBytes)
	}
	if most <= catchUpMaxLogBytes || most > bound {
		t.Errorf("the log had up to %d bytes, want more than %d and at most %d", most, catchUpMaxLogBytes, bound)
	}
}
