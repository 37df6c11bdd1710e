package raftnode_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode"
)

// catchUp is a cluster of three under steady writes, whose third member needs a snapshot.
type catchUp struct {
	*cluster
	leader, follower *node
	streams          int // that were opened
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
		Observe: raftnode.Observer{Snapshot: func(time.Duration) { c.streams++ }},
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
	if f := c.follower.stat; f.Applied != c.leader.stat.Applied || f.SnapshotsInstalled != 1 || c.streams > 1 {
		c.t.Errorf("the follower has applied %d of %d entries, after %d snapshots from %d streams", f.Applied, c.leader.stat.Applied,
			f.SnapshotsInstalled, c.streams)
	}
}

// Each step of a transfer takes longer than MaxLogBytes of writes, and one snapshot is enough.
func TestCatchUpUnderLoad(t *testing.T) {
	const seconds = 25
	for name, slowly := range map[string]func(*catchUp){
		"read": func(c *catchUp) {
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

// A link that carries one chunk in several seconds is slow, and not broken. One stream is enough, and few chunks are sent twice.
func TestCatchUpOverNarrowLink(t *testing.T) {
	const mostDuplicates = 24 // three windows
	for _, secondsPerChunk := range testkit.Size([]int{2}, []int{2, 12}) {
		for _, hasState := range []bool{true, false} {
			t.Run(fmt.Sprintf("%d s per chunk, has a state: %t", secondsPerChunk, hasState), func(t *testing.T) {
				c := newCatchUp(t, 2<<20, 2<<20)
				if !hasState {
					if err := c.follower.fs.Remove("state/CURRENT"); err != nil {
						t.Fatal(err)
					}
				}
				c.holds = []filter{{kind: "SnapshotChunk"}}
				c.follower.open()
				for second, sent := 1, 0; c.follower.stat.SnapshotsInstalled == 0; second++ {
					c.write(1)
					for c.nextChunkIsEmpty() {
						c.deliverChunk()
					}
					if second%secondsPerChunk == 0 && c.deliverChunk() {
						sent++
					}
					if chunks := int(c.leader.stat.FileBytes>>16) + 1; sent > chunks+mostDuplicates || second > 3*chunks*secondsPerChunk {
						t.Fatalf("no snapshot after %d s and %d chunks from %d streams", second, sent, c.streams)
					}
				}
				for c.holds = nil; c.deliverChunk(); {
				}
				c.expectCaughtUp()
			})
		}
	}
}

// nextChunkIsEmpty reports whether the oldest chunk that is held back has no data.
func (c *catchUp) nextChunkIsEmpty() bool {
	i := slices.IndexFunc(c.network, func(e *envelope) bool { return e.held })
	return i >= 0 && strings.HasSuffix(c.network[i].text, "of 0")
}

// A commit that finds the disk full aborts a stream, because the pin keeps pages from being reused.
func TestFullDiskAbortsStream(t *testing.T) {
	c := newCatchUp(t, 2<<20, 512<<10)
	c.cuts = []filter{{kind: "SnapshotChunk"}}
	c.follower.open()
	c.write(2)
	if !c.leader.raft.PinsState() {
		t.Fatal("no stream is open")
	}
	c.leader.raft.OnStateWrite(func() error { return &os.PathError{Op: "write", Path: "db", Err: syscall.ENOSPC} })
	c.leader.fill(1, catchUpValueBytes)
	c.tick(15, c.nodes...)
	if c.leader.raft.PinsState() {
		t.Error("the stream still pins the state file")
	}
}

func TestStalledReceiverReleasesTheLog(t *testing.T) {
	c := newCatchUp(t, 2<<20, 512<<10)
	c.cuts = []filter{{kind: "SnapshotChunk"}, {kind: "SnapshotFailed"}} // the leader must notice by itself
	c.follower.open()
	c.write(2)
	first := c.leader.stat.Last
	c.write(40)
	if c.streams == 0 || c.leader.stat.First <= first {
		t.Errorf("the log still starts at %d, after %d streams", c.leader.stat.First, c.streams)
	}
	c.cuts, c.streams = nil, 0
	c.write(30)
	c.expectCaughtUp()
}

func TestLogForCatchUpIsBounded(t *testing.T) {
	const bound = 2 * catchUpMaxLogBytes
	c := newCatchUp(t, 1<<20, bound)
	c.leader.held["snap"] = true
	c.follower.open()
	most := uint64(0)
	for range 60 {
		c.leader.fill(2, catchUpValueBytes) // the bound is reached before the stalled transfer times out
		c.write(1)
		most = max(most, (c.leader.stat.Last-c.leader.stat.First)*catchUpValueBytes)
	}
	if most <= catchUpMaxLogBytes || most > bound {
		t.Errorf("the log had up to %d bytes, want more than %d and at most %d", most, catchUpMaxLogBytes, bound)
	}
}
