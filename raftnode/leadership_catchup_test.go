package raftnode_test

import "testing"

// The quorum needs a follower that receives committed entries over a slow link, so the commit index stands still for a long time.
func TestLeaderStaysWhileQuorumCatchesUp(t *testing.T) {
	s := elected(t, "nodes=5")
	s.play(t, "hold type=MsgApp to=4; hold type=MsgApp to=5")
	s.c.node(1).fill(20, 50_000)
	s.play(t, "crash 3; put 1 a=1")
	for range 15 {
		s.play(t, `hold-lane 4 wal; hold-lane 5 wal; step type=MsgApp to=4; step type=MsgApp to=5
			tick all; release-lane 4 wal; release-lane 5 wal`)
		s.expectLeader(t, 1, "tick all n=4")
	}
	s.expectLeader(t, 1, "release; tick all n=5")
}

// A new leader commits nothing until a quorum has stored all entries that it has inherited.
func TestLeaderStaysWhileQuorumStoresInheritedEntries(t *testing.T) {
	s := elected(t, "nodes=5")
	s.play(t, "hold type=MsgApp to=3; hold type=MsgApp to=4; hold type=MsgApp to=5")
	s.c.node(1).fill(40, 500_000)
	s.play(t, "crash 1; hold type=MsgPreVote from=3; hold type=MsgPreVote from=4; hold type=MsgPreVote from=5")
	s.play(t, "lose type=MsgApp from=1; tick all n=15")
	for range 30 {
		s.expectLeader(t, 2, "step type=MsgApp to=3 n=3; step type=MsgApp to=4 n=3; tick all n=5")
	}
}
