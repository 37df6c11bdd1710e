package raftnode_test

import (
	"math"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// TestFetchWithSlowHeartbeats: a node looks after its questions once per heartbeat. One that fetches a state must not give up before it has asked
// again, however rare that is.
func TestFetchWithSlowHeartbeats(t *testing.T) {
	c := newCluster(t, 3, raftnode.Config{BallastBytes: -1, Tick: 10 * time.Second})
	c.tick(11, c.node(1))
	c.expect("n1: leads")
	add := apply.Change{Kind: apply.AddMember, Member: 4, PeerURLs: []string{peerURL(4)}}
	c.node(1).propose("add", add.Request())
	c.settle()
	c.join(true)
	c.tick(10, c.nodes...)
	if !c.node(4).stat.Ready {
		t.Errorf("the new member has no state after ten heartbeats:\n%s", c.take())
	}
}

// TestPiecesComeWhileOneIsStored runs the lane that stores a piece beside the loop that takes the next ones, for the race detector.
func TestPiecesComeWhileOneIsStored(t *testing.T) {
	c := newCluster(t, 3, raftnode.Config{BallastBytes: -1, CheckInterval: never, CheckEntries: math.MaxUint64,
		SnapshotEntries: 20, CatchUpEntries: 5, SegmentBytes: 8192, ChunkBytes: 4096})
	c.tick(10, c.nodes...)
	n := c.node(3)
	n.crash(false)
	c.tick(10, c.up()...)
	c.node(1).fill(40, 10)
	c.tick(2, c.up()...)
	c.holds = []filter{{kind: "SnapshotChunk"}}
	n.open()
	c.tick(2, c.node(1))
	for name := range n.lanes {
		n.held[name] = true // the disk of a test is for one goroutine
	}
	first := c.network[0]
	c.network = nil
	c.deliver(first)
	c.settle()
	for _, next := range c.network {
		next.held = false
	}
	lane, stored := n.lanes["snap"], make(chan error)
	go func(work func() error) { stored <- work() }(lane.jobs[0].work)
	c.settle()
	if err := <-stored; err != nil || len(lane.jobs) < 2 {
		t.Errorf("%d pieces have come, %v", len(lane.jobs), err)
	}
}

func TestLateFailureDoesNotEndTheNextStream(t *testing.T) {
	s := play(t, `cluster nodes=3 snapshot-entries=20 catch-up-entries=5 chunk-bytes=4000 segment-bytes=8192; tick all n=10
		crash 3; tick all n=10; fill 1 n=40; tick all n=2; open 3; hold type=SnapshotFetch; hold from=1 type=SnapshotFailed
		tick 1 n=2; step type=SnapshotFetch; tick all n=330; hold type=SnapshotChunk; step type=SnapshotFetch n=30; step type=SnapshotChunk
		step type=SnapshotFailed; lose type=SnapshotFailed; release`)
	if got, want := s.c.node(3).stat.Applied, s.c.node(1).stat.Applied; got != want {
		t.Errorf("the follower has applied index %d, want %d:\n%s", got, want, s.warnings)
	}
}
