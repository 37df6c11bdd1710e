package raftnode_test

import (
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/raftnode"
)

// unflushableValues is how many values of playWithLargeValue take an eighth of a member's memory.
const unflushableValues = 8

// playWithLargeValue starts three members. touch makes the leader, member 1, store a large value again in each of a number of small entries.
func playWithLargeValue(t *testing.T) (s *script, touch func(times int)) {
	const memory = 1 << 20
	s = &script{c: newCluster(t, 3, raftnode.Config{Memory: memory}), requests: map[string]func(){}}
	s.play(t, "tick all n=10")
	s.c.node(1).propose("", putRequest("k", strings.Repeat("v", memory/8/unflushableValues)))
	s.play(t, "tick all n=3")
	return s, func(times int) {
		for range times {
			s.c.node(1).propose("", encode(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("k"), IgnoreValue: true}}))
			s.c.settle()
		}
	}
}

func TestAppliesAreBoundedOnAFullDisk(t *testing.T) {
	s, touch := playWithLargeValue(t)
	full := s.c.node(3)
	before := full.view.KV.Revision()
	s.play(t, "full-state 3")
	touch(3 * unflushableValues)
	s.play(t, "tick all n=25")
	if applied := full.view.KV.Revision() - before; applied != unflushableValues {
		t.Errorf("%d values are in memory, want %d", applied, unflushableValues)
	}
	s.play(t, "works 3; tick all n=25")
	if applied := full.view.KV.Revision() - before; applied != 3*unflushableValues {
		t.Errorf("the disk has space again, and only %d puts are applied", applied)
	}
}

// Member 2 loses its state, and first asks member 3, which is behind, for a snapshot.
func TestRebuildReplaysOnlyWhatFitsIntoMemory(t *testing.T) {
	for behind, fits := range map[int]bool{unflushableValues - 1: true, 3 * unflushableValues: false} {
		s, touch := playWithLargeValue(t)
		lost := s.c.node(2)
		s.play(t, "cut type=MsgApp to=3; cut type=MsgSnap to=3; hold-lane 1 snap")
		touch(behind)
		out := s.play(t, "tick all; damaged 2; tick all n=5")
		if rebuilt := lost.raft.Status().SnapshotsInstalled > 0; rebuilt != fits {
			t.Errorf("the donor is %d entries behind, and its snapshot is installed: %t\n%s", behind, rebuilt, out)
		}
		out = s.play(t, "heal; release-lane 1 snap; tick all n=60")
		if got := lost.raft.Status(); got.Repairs != 1 || got.Applied != s.c.node(1).raft.Status().Applied {
			t.Errorf("the donor was %d entries behind, and the state is not rebuilt: %+v\n%s", behind, got, out)
		}
	}
}
