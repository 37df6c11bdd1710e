package raftnode

import (
	"errors"
	"slices"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// newVoters promotes members early.
//
// A new voter is a member that was added as a voter and is still a learner, because the leader promotes it only after promoteAfter. Clients
// see a healthy voter during that time, as they would in etcd, and act on it. So whatever depends on its vote promotes it at once: a
// leadership transfer to it, the removal of the only voter (see admits), and the shutdown of a voter.
type newVoters struct{ n *Node }

// list returns the new voters that have started at least once.
func (v newVoters) list() (ids []uint64) {
	n := v.n
	if n.phase() != running || n.view == nil {
		return nil
	}
	for _, s := range n.view.Roster.Seats {
		if s.Aim == apply.AimVoter && s.Incarnation != [16]byte{} && !n.mem.voters().Has(s.Member) {
			ids = append(ids, s.Member)
		}
	}
	return ids
}

// promote asks the leader for a promotion, which the leader checks like any other. done gets nil if the member is a voter.
func (v newVoters) promote(id uint64, done func(error)) {
	n := v.n
	change := apply.Change{Kind: apply.PromoteMember, Member: id, Aim: apply.AimVoter}
	n.Propose(&Proposal{Request: n.view.ByMember(change.Request()), Done: func(_ apply.Response, err error) {
		if errors.Is(err, apply.ErrNotLearner) {
			err = nil
		}
		done(err)
	}})
}

// transferTo promotes a new voter, and then transfers leadership to it.
func (v newVoters) transferTo(id uint64, done func(error)) {
	n := v.n
	v.promote(id, func(err error) {
		switch {
		case err == nil && n.mem.voters().Has(id):
			n.TransferLeadership(id, done)
		case err == nil, errors.Is(err, ErrLearnerNotReady), errors.Is(err, apply.ErrMemberNotFound):
			done(ErrBadTransferee)
		default:
			done(err)
		}
	})
}

// PrepareStop promotes new voters before this voter stops, if the cluster tolerates more failures with them. Of two voters and a new one,
// for example, the remaining two would have no quorum. done runs on the loop; the node may be stopped without waiting for it.
func (n *Node) PrepareStop(done func(error)) { newVoters{n}.beforeStop(done) }

func (v newVoters) beforeStop(done func(error)) {
	n := v.n
	ids := v.list()
	if len(ids) == 0 || n.leader == 0 || !n.mem.voters().Has(n.self.Member) {
		done(nil)
		return
	}
	tolerated := func(voters int) int { return (voters - 1) / 2 }
	if voters := len(n.mem.voters()); tolerated(voters+len(ids)) == tolerated(voters) {
		done(nil)
		return
	}
	v.promote(ids[0], func(err error) {
		if err != nil || slices.Contains(v.list(), ids[0]) {
			done(err)
			return
		}
		v.beforeStop(done)
	})
}
