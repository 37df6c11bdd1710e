package raftnode

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// What the leader does with members that are to vote, without being asked again.
//
// A member that was added to vote does so once it has been ready for a while. A spare does only if the cluster survives more failures with it:
// of two voters both are needed, so that one more than one would make things worse. A second spare makes it three.

// promoteAfter is how long a member has to be ready. Tools that add, start and promote a member are not forestalled.
const promoteAfter = 5 * time.Second

// mayAdjust tells whether the leader may make a change that nobody has asked for: no other one is under way.
func (n *Node) mayAdjust() bool {
	return n.leads() && n.adjusting == nil && n.phase() == running && !n.newLeader() && n.view.Roster.Level > 0 && len(n.changes.waiting) == 0 &&
		n.view.Settled()
}

// adjust makes such a change, and says in the log what it was.
func (n *Node) adjust(c *apply.Change, done string) {
	n.adjusting = &Proposal{Request: n.view.ByMember(c.Request()), Done: func(_ apply.Response, err error) {
		n.adjusting = nil
		if err == nil {
			n.logger.Info(done, "member", n.nameOf(c.Member), "member-id", hex(c.Member))
		}
	}}
	n.Propose(n.adjusting)
}

// withdraw gives up such a change if it is not in the log yet. The next leader hears others than this one, and decides for itself.
func (n *Node) withdraw() {
	if n.adjusting != nil {
		n.Cancel(n.adjusting)
	}
}

// promotionRefused reports that a learner does not get its vote, if that is what was asked for.
func (n *Node) promotionRefused(request []byte, why error) {
	c, ok := apply.DecodeChange(request)
	if ok && c.Kind == apply.PromoteMember && !errors.Is(why, errNeedless) && n.cfg.Observe.PromotionRefused != nil {
		n.cfg.Observe.PromotionRefused(why)
	}
}

// promoteReady asks for the next promotion that is due.
func (n *Node) promoteReady() {
	if !n.mayAdjust() {
		return
	}
	voters, spares := n.due(n.live.now())
	switch {
	case len(voters) > 0:
		n.promote(voters[0])
	case n.usesSpare(spares):
		n.promote(spares[0])
	}
}

// errNeedless refuses the promotion of a spare that was of use when the leader asked for it.
var errNeedless = errors.New("one voter more would be of no use")

// due returns the learners that have been ready for long enough: those that are to vote, and the spares.
func (n *Node) due(now time.Duration) (voters, spares []uint64) {
	for _, s := range n.view.Roster.Seats {
		if s.Aim == apply.AimLearner || n.mem.voters().Has(s.Member) || n.ready(s.Member, readyPatience) != nil {
			delete(n.readySince, s.Member)
			continue
		}
		if _, ok := n.readySince[s.Member]; !ok {
			n.readySince[s.Member] = now
		}
		switch due := now-n.readySince[s.Member] >= promoteAfter; {
		case due && s.Aim == apply.AimVoter:
			voters = append(voters, s.Member)
		case due:
			spares = append(spares, s.Member)
		}
	}
	return voters, spares
}

// usesSpare tells whether the cluster survives more failures with these spares.
func (n *Node) usesSpare(spares []uint64) bool {
	return len(spares) > 0 && len(n.mem.voters()) < apply.WantedVoters(len(n.mem.voters())+len(spares))
}

func (n *Node) promote(id uint64) {
	seat, _ := n.view.Roster.Seat(id)
	n.adjust(&apply.Change{Kind: apply.PromoteMember, Member: id, Aim: seat.Aim}, "member votes now")
}

// replacementFor is a member that is ready to vote and was added for that, if the change takes away a voter that is alive: the new one votes
// first. It is 0 if there is none.
func (n *Node) replacementFor(c *apply.Change) uint64 {
	if c.Kind != apply.RemoveMember || !n.mem.voters().Has(c.Member) || !n.live.alive(c.Member) {
		return 0
	}
	i := slices.IndexFunc(n.view.Roster.Seats, func(s apply.Seat) bool {
		return s.Aim == apply.AimVoter && !n.mem.voters().Has(s.Member) && n.ready(s.Member, readyPatience) == nil
	})
	if i < 0 {
		return 0
	}
	return n.view.Roster.Seats[i].Member
}
