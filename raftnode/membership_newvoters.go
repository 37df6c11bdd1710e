package raftnode

import (
	"errors"
	"slices"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// A "new voter" does not vote yet. It is a member that was added without --learner, and that Raft still has as a learner, because the leader
// promotes it only after promoteAfter. MemberList reports it as a voter during that time, as etcd would, and clients act on that. Every
// operation that depends on its vote therefore promotes it at once: a leadership transfer to it, the removal of the only voter (see check),
// and the shutdown of a voter.

// newVoters returns the new voters that have started at least once.
func (m *membership) newVoters() (ids []uint64) {
	if m.host.phase() != running || m.view == nil {
		return nil
	}
	for _, s := range m.view.Roster.Seats {
		if s.Aim == apply.AimVoter && s.Incarnation != [16]byte{} && !m.core.Voters().Has(s.Member) {
			ids = append(ids, s.Member)
		}
	}
	return ids
}

// promoteEarly asks the leader for a promotion, which the leader checks like any other. done gets nil if the member is a voter.
func (m *membership) promoteEarly(id uint64, done func(error)) {
	change := apply.Change{Kind: apply.PromoteMember, Member: id, Aim: apply.AimVoter}
	m.host.Propose(&Proposal{Request: m.view.ByMember(change.Request()), Done: func(_ apply.Response, err error) {
		if errors.Is(err, apply.ErrNotLearner) {
			err = nil
		}
		done(err)
	}})
}

// promoteAndTransfer promotes a new voter, and then transfers leadership to it.
func (m *membership) promoteAndTransfer(id uint64, done func(error)) {
	m.promoteEarly(id, func(err error) {
		switch {
		case err == nil && m.core.Voters().Has(id):
			m.host.TransferLeadership(id, done)
		case err == nil, errors.Is(err, ErrLearnerNotReady), errors.Is(err, apply.ErrMemberNotFound):
			done(ErrBadTransferee)
		default:
			done(err)
		}
	})
}

// PrepareStop promotes new voters before this voter stops, if the cluster tolerates more failures with them. Of two voters and a new one,
// for example, the remaining two would have no quorum. done runs on the loop; the node may be stopped without waiting for it.
func (n *Node) PrepareStop(done func(error)) { n.membership.promoteBeforeStop(done) }

func (m *membership) promoteBeforeStop(done func(error)) {
	ids := m.newVoters()
	if len(ids) == 0 || m.leader == 0 || !m.core.Voters().Has(m.self.Member) {
		done(nil)
		return
	}
	tolerated := func(voters int) int { return (voters - 1) / 2 }
	if voters := len(m.core.Voters()); tolerated(voters+len(ids)) == tolerated(voters) {
		done(nil)
		return
	}
	m.promoteEarly(ids[0], func(err error) {
		if err != nil || slices.Contains(m.newVoters(), ids[0]) {
			done(err)
			return
		}
		m.promoteBeforeStop(done)
	})
}
