package raftnode

import (
	"math"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// pairPatience is how long two voters wait for a third before the second one is a learner again: longer than a member needs to restart.
const pairPatience = 10 * time.Second

// pair are two voters of which the second is a spare. It was promoted because there was another spare to make them three, and that one was lost
// before its turn. Either of the two can now stop all writes, which is worse than one voter alone: the leader takes the promotion back.
//
// A pair that comes about in any other way stays. Somebody has asked for it: with MemberAdd or MemberPromote, or by taking away the third. Then
// writes have been on two disks at least, and must not be on one alone all of a sudden.
type pair struct {
	known  bool          // what follows, from the changes that this node has applied since its start
	second uint64        // the voter that made them two, 0 if there is no pair. Only a spare was promoted without being asked for
	since  time.Duration // when the leader could first have promoted a third, 0: it could not yet
}

// votesChanged follows who votes. A change of a learner does not count.
func (p *pair) votesChanged(c *apply.Change, voters apply.Voters) {
	*p = pair{known: true}
	if c.Kind == apply.PromoteMember && len(voters) == 2 {
		p.second = c.Member
	}
}

// recallPair finds out what this node has forgotten at a restart, if its log still has the last change of who votes.
func (n *Node) recallPair() {
	n.pair.known = true
	last := n.view.Roster.Change
	if last < n.mem.first() {
		return
	}
	entries, err := n.mem.Entries(n.mem.first(), last+1, math.MaxUint64)
	if err != nil {
		return
	}
	learners := map[uint64]bool{} // as far as the log tells
	for _, e := range entries {
		if e.GetType() != raftpb.EntryConfChange {
			continue
		}
		switch c := apply.ChangeIn(e.GetData()); {
		case c == nil:
		case c.Kind == apply.AddMember:
			learners[c.Member] = true
		case c.Kind != apply.RemoveMember || !learners[c.Member]:
			learners[c.Member] = c.Kind == apply.DemoteMember
			n.pair.votesChanged(c, n.mem.voters())
		}
	}
}

// partPair asks for the second voter to learn again, once it has been left alone for too long.
func (n *Node) partPair() {
	p, now := &n.pair, n.live.now()
	if !n.mayAdjust() {
		p.since = 0
		return
	}
	if !p.known {
		n.recallPair()
	}
	seat, _ := n.view.Roster.Seat(p.second)
	switch {
	case p.second == 0 || seat.Aim != apply.AimSpare:
		p.since = 0
	case p.since == 0:
		p.since = now
	case now-p.since >= pairPatience:
		p.since = 0
		n.adjust(&apply.Change{Kind: apply.DemoteMember, Member: p.second}, "member learns again until there is a third that can vote")
	}
}
