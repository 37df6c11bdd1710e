package raftnode_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
)

// waits are the times that a request spent in each stage. No time passes in a test while a batch is applied.
type waits struct{ quorum, wal, applyLane time.Duration }

func waitsOf(t raftnode.Timing) (w waits) {
	last := t.Started
	for _, stage := range []struct {
		end time.Duration
		sum *time.Duration
	}{{t.Appended, &w.quorum}, {t.Synced, &w.wal}, {t.Committed, &w.quorum}, {t.Applying, &w.applyLane}} {
		*stage.sum += max(0, stage.end-last)
		last = max(last, stage.end)
	}
	return w
}

// TestTimingNamesTheSlowStage delays one stage, and expects all of a request's time there: on the leader and on a follower, for requests
// that succeed and for those that are canceled, and also for a write that waits behind another one.
func TestTimingNamesTheSlowStage(t *testing.T) {
	const delay = 40 * time.Millisecond
	holdLane := func(name string) func(*cluster, *node, bool) {
		return func(_ *cluster, n *node, on bool) { n.held[name] = on }
	}
	holdPeers := func(c *cluster, self *node, on bool) {
		for _, n := range c.nodes {
			n.paused = on && n != self
		}
	}
	for _, stage := range []struct {
		name string
		hold func(c *cluster, n *node, on bool)
		want waits
	}{
		{"wal", holdLane("wal"), waits{wal: delay}},
		{"apply", holdLane("apply"), waits{applyLane: delay}},
		{"peers", holdPeers, waits{quorum: delay}},
	} {
		for id := uint64(1); id <= 2; id++ {
			for _, canceled := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/n%d/canceled=%v", stage.name, id, canceled), func(t *testing.T) {
					c := newCluster(t, 3, raftnode.Config{BallastBytes: -1, CheckInterval: never, CheckEntries: math.MaxUint64})
					c.tick(12, c.nodes...)
					n := c.node(id)
					if n.stat.Leader != 1 {
						t.Fatalf("the leader is %d, want 1", n.stat.Leader)
					}
					stage.hold(c, n, true)
					first := n.propose("first", putRequest("k", "1"))
					c.settle()
					second := n.propose("second", putRequest("k", "2"))
					c.settle()
					read := n.read("k")
					c.settle()
					n.now += delay
					if canceled {
						n.raft.Cancel(first)
						n.raft.Cancel(second)
						n.raft.CancelRead(read)
					}
					stage.hold(c, n, false)
					c.settle()
					for name, timing := range map[string]raftnode.Timing{"first": first.Timing(), "second": second.Timing(), "read": read.Timing()} {
						if got := waitsOf(timing); got != stage.want {
							t.Errorf("%s waited %+v, want %+v\n%s", name, got, stage.want, c.out.String())
						}
					}
				})
			}
		}
	}
}
