package raftnode

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
)

const (
	// maxMembers limits voters and learners together, because each member keeps a record of, and streams to, every other member.
	maxMembers = 64
	// readyTimeout is how long a request waits for a member that has nearly caught up.
	readyTimeout = 2 * time.Second
)

// check returns nil if a change may be proposed now, errNotYet if it has to wait, and otherwise the reason to reject it. waited is how long
// the request has been in the queue.
func (m *membership) check(r changeRequest, waited time.Duration) error {
	c := r.change
	switch err := m.view.Admits(c); {
	case err == nil:
	case !errors.Is(err, apply.ErrLastVoter) || c.Kind != apply.RemoveMember:
		return err
	case m.successor(c) != 0: // the successor is promoted first; see firstCommand
	case waited < readyTimeout && len(m.newVoters()) > 0: // a new voter may serve clients before the leader has heard from it
		return errNotYet
	default:
		return err
	}
	old := m.core.Voters()
	voters := slices.Clone(old)
	switch c.Kind {
	case apply.AddMember:
		if len(m.view.Members) >= maxMembers || c.Aim == apply.AimLearner && m.permanentLearners() >= m.cfg.MaxLearners {
			return ErrTooManyLearners
		}
		return nil
	case apply.PromoteMember:
		if err := m.checkLearner(c.Member, waited); err != nil {
			return err
		}
		if _, standbys := m.dueLearners(m.live.now()); c.Aim == apply.AimSpare && !m.needsStandby(standbys) {
			return errStandbyNotNeeded
		}
		voters = append(voters, c.Member)
	case apply.DemoteMember, apply.RemoveMember:
		if successor := m.successor(c); successor != 0 {
			voters = append(voters, successor)
		}
		voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == c.Member })
	}
	// A quorum of the old voters has to commit the change, and a quorum of the new voters has to settle it.
	switch {
	case !old.Elect(m.live.Alive):
		return m.noQuorum()
	case voters.Elect(m.live.KeepsUp):
	case voters.Elect(m.live.Alive) && waited < readyTimeout:
		return errNotYet
	default:
		return m.noQuorum()
	}
	// A member that has just died counts as alive for another election timeout, and in an idle cluster a hung disk goes unnoticed. A change
	// that depends on such a member would never finish. So both quorums must also have stored an entry since the request arrived.
	stored := func(id uint64) bool { return m.live.Match(id) > r.logEnd }
	if !old.Elect(stored) || !voters.Elect(stored) {
		if m.core.LastIndex() == r.logEnd {
			_ = m.core.Propose(nil) // if raft drops it, the next turn tries again
		}
		return errNotYet
	}
	if old.Has(m.self.Member) && !voters.Has(m.self.Member) && m.successor(c) == 0 {
		return m.transferFirst()
	}
	return nil
}

// noQuorum returns the result for a change that lacks live voters.
func (m *membership) noQuorum() error {
	if !m.live.conclusive() {
		return errNotYet
	}
	return ErrUnhealthy
}

// transferFirst transfers leadership, once per request, so that the next leader removes or demotes this node. A leader that applies its own
// removal steps down at once, possibly before any follower knows that the removal is committed.
func (m *membership) transferFirst() error {
	c := &m.changes
	switch next := c.waiting[0].ID; {
	case m.host.transferring():
		return errNotYet
	case c.transferredFor == next:
		return ErrUnhealthy // the transfer has failed
	default:
		c.transferredFor = next
	}
	m.host.TransferLeadership(0, func(error) {})
	return errNotYet
}

// checkLearner returns nil if a learner is ready to vote: its data directory is bound to its ID, it keeps up, and its state hash matches.
func (m *membership) checkLearner(id uint64, waited time.Duration) error {
	notReady := ErrLearnerNotReady
	if waited < readyTimeout {
		notReady = errNotYet
	}
	seat, ok := m.view.Roster.Seat(id)
	if !ok || seat.Incarnation == [16]byte{} || m.live.Term() != m.term || !m.live.KeepsUp(id) {
		return notReady
	}
	if !m.hashMatches(seat) {
		m.histories.requestCheck(max(seat.Since, 1)) // Since is 0 for the initial members
		return notReady
	}
	return nil
}

// hashMatches reports whether a learner has reported the majority hash in a corruption check since it was added. Under load the checks follow
// each other closely, so a learner that was ready after the previous check stays ready while the next one collects its reports.
func (m *membership) hashMatches(s apply.Seat) bool {
	c := m.view.Check
	if hash, reported := c.Reported(s.Member); c.Decided && reported {
		return c.Index > s.Since && hash == c.Verdict
	}
	_, wasReady := m.readySince[s.Member]
	return wasReady && m.histories.collecting(c) && !c.Disputed()
}

// permanentLearners counts the learners that are not promoted automatically.
func (m *membership) permanentLearners() (count int) {
	for _, s := range m.view.Roster.Seats {
		if s.Aim == apply.AimLearner && !m.core.Voters().Has(s.Member) {
			count++
		}
	}
	return count
}
