package raftnode_test

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/backend"
)

const (
	smallMemory = 16 << 20
	largeValue  = 64 << 10
)

// electedCluster returns three nodes, of which the first leads.
func electedCluster(t *testing.T, cfg raftnode.Config) *cluster {
	t.Helper()
	c := newCluster(t, 3, cfg)
	c.tick(12, c.nodes...)
	if leader := c.node(2).stat.Leader; leader != 1 {
		t.Fatalf("node %d leads:\n%s", leader, c.take())
	}
	c.take()
	return c
}

// The log of every node stays within a share of the memory while one follower does not keep up, and the follower catches up afterwards.
func TestLogsFitMemoryBesideSlowFollower(t *testing.T) {
	const writes = smallMemory / 2 / largeValue
	for _, lane := range testkit.Size([]string{"apply"}, []string{"apply", "flush", "wal"}) {
		t.Run(lane, func(t *testing.T) {
			c := electedCluster(t, raftnode.Config{Memory: smallMemory})
			leader, slow := c.node(1), c.node(3)
			slow.held[lane] = true
			for i := range writes {
				if leader.fill(1, largeValue) != 1 {
					t.Fatalf("write %d failed beside a slow follower", i)
				}
				for _, n := range c.nodes {
					if size := (n.stat.Last + 1 - n.stat.First) * largeValue; size > smallMemory/4 {
						t.Fatalf("after %d writes, node %d has %d bytes of log in %d bytes of memory", i+1, n.id, size, smallMemory)
					}
				}
			}
			slow.held[lane] = false
			c.tick(50, c.nodes...)
			if slow.stat.Applied != leader.stat.Applied {
				t.Errorf("the follower has applied %d of %d entries", slow.stat.Applied, leader.stat.Applied)
			}
		})
	}
}

// Entries that change nothing are not part of any flush, but stay in the log until one ends.
func TestIneffectiveEntriesWaitForFlush(t *testing.T) {
	c := newCluster(t, 1, raftnode.Config{Memory: smallMemory})
	n := c.nodes[0]
	n.held["flush"] = true
	for range smallMemory / 2 / largeValue {
		n.propose("", deleteRequest(strings.Repeat("k", largeValue)))
		c.settle()
	}
	if size := (n.stat.Last + 1 - n.stat.First) * largeValue; size > smallMemory/4 {
		t.Errorf("%d bytes of log in %d bytes of memory", size, smallMemory)
	}
}

// A follower whose uncommitted entries exceed its limit must still accept the entry with which a new leader commits them.
func TestUncommittedEntriesDoNotBlockFollower(t *testing.T) {
	c := electedCluster(t, raftnode.Config{Memory: smallMemory})
	c.cuts = []filter{{to: 1}}
	c.node(1).propose("", putRequest("k", strings.Repeat("v", smallMemory/10)))
	c.settle()
	c.node(1).crash(false)
	c.tick(30, c.up()...)
	if c.node(2).fill(1, 1) != 1 {
		t.Errorf("the new leader commits nothing:\n%s", c.take())
	}
}

// Requests are powers of two here, so that each size could fill the queue exactly.
func TestFullQueueAcceptsSmallerWrites(t *testing.T) {
	for _, via := range []uint64{1, 2} {
		c := electedCluster(t, raftnode.Config{Memory: smallMemory})
		c.node(1).held["wal"] = true
		c.node(1).propose("", putRequest("k", "v")) // later proposals wait for this append
		c.settle()
		for _, size := range []int{256 << 10, 2 << 10, 64} {
			c.take()
			for accepted := 0; ; accepted++ {
				// The leader's queue fills through node 3, which leaves the queue of node 2 empty.
				n := c.node(3)
				if accepted == 0 {
					n = c.node(via)
				}
				n.propose("put", make([]byte, size))
				c.settle()
				refused := strings.Contains(c.take(), raftnode.ErrTooManyRequests.Error())
				if refused && accepted == 0 {
					t.Fatalf("node %d refuses a write of %d bytes because of larger writes", via, size)
				}
				if refused || size == 64 {
					break
				}
			}
		}
	}
}

// A follower that has lost its state applies nothing until it has a peer's snapshot, and its log must reach that snapshot's entry.
func TestRebuildingFollowerAcceptsEntries(t *testing.T) {
	c := electedCluster(t, raftnode.Config{Memory: smallMemory})
	leader, follower := c.node(1), c.node(3)
	c.cuts = []filter{{from: 3, kind: "SnapshotFetch"}}
	follower.guard(func() { follower.raft.LoseState(backend.ErrDamaged) })
	leader.fill(smallMemory/12/largeValue, largeValue)
	c.tick(2, c.nodes...)
	c.cuts = nil
	c.tick(300, c.nodes...)
	if !follower.stat.Ready || follower.stat.Applied != leader.stat.Applied {
		t.Errorf("the follower has applied %d of %d entries: %s", follower.stat.Applied, leader.stat.Applied, follower.stat.Damage)
	}
}
