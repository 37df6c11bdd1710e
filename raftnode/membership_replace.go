package raftnode

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/storage/apply"
)

const (
	// MinExchangeDeadAfter is the shortest silence after which a voter may be replaced as dead.
	MinExchangeDeadAfter = 10 * time.Minute
	// replacementInterval is the minimum time between the removal of a voter and the next replacement.
	replacementInterval = time.Hour
	// standbyReadyFor is how long a standby learner must have been ready before a voter is removed in its favour.
	standbyReadyFor = 5 * time.Minute
)

// replacement holds the evidence for and against replacing a dead voter.
//
// With Config.ExchangeDeadAfter, the leader removes a dead voter, and the usual promotion then fills the gap with a standby learner. The
// leader cannot tell a dead member from a partitioned one, and a removed member can never return under its ID. So the leader acts only if
// exactly one voter is silent and replacementBlocker finds nothing.
type replacement struct {
	term  uint64      // in which this leader observed dead
	dead  uint64      // the only silent voter; 0 unless exactly one voter is silent
	since steady.Time // when dead became the only silent voter
	// lastRemoval is when a voter was last removed. A boot or a snapshot counts as a removal, because it hides when the last one was.
	lastRemoval   steady.Time
	lastLogFetch  steady.Time // when a peer last requested entries to repair its WAL
	loggedBlocker string
	removal       *Proposal // the most recent removal that this node requested
}

// peerIsRepairing records that a peer has requested entries that its WAL has lost.
func (m *membership) peerIsRepairing() { m.replacement.lastLogFetch = m.live.now() }

// replaceDeadVoter requests the removal of a voter that has been silent for Config.ExchangeDeadAfter.
func (m *membership) replaceDeadVoter() {
	r, now := &m.replacement, m.live.now()
	if m.cfg.ExchangeDeadAfter == 0 {
		return
	}
	dead := m.live.onlySilentVoter()
	if dead != r.dead || r.term != m.term {
		r.term, r.dead, r.since, r.loggedBlocker = m.term, dead, now, ""
		if r.removal != nil && r.removal == m.automatic {
			m.cancelAutomatic() // the silent voter or the term has changed
		}
	}
	if dead == 0 || now.Sub(r.since) < m.cfg.ExchangeDeadAfter || !m.mayChangeAutomatically() {
		return
	}
	if blocker := m.replacementBlocker(now); blocker != "" {
		if blocker != r.loggedBlocker {
			r.loggedBlocker = blocker
			m.logger.Warn("automatic replacement of an unreachable voter is blocked: "+blocker,
				"member", m.nameOf(dead), "member-id", hex(dead), "silent-for", now.Sub(r.since))
		}
		return
	}
	m.logger.Warn("replacing an unreachable voter with a standby learner",
		"member", m.nameOf(dead), "member-id", hex(dead), "silent-for", now.Sub(r.since))
	r.since = now // if the removal is rejected, the whole wait starts again
	m.changeAutomatically(&apply.Change{Kind: apply.RemoveMember, Member: dead}, "removed an unreachable voter")
	r.removal = m.automatic
}

// replacementBlocker returns the reason not to replace a dead voter, or "".
func (m *membership) replacementBlocker(now steady.Time) string {
	r := &m.replacement
	switch {
	case now.Sub(r.lastRemoval) < replacementInterval:
		return "less than an hour has passed since a voter was removed, or since this leader started or installed a snapshot"
	case r.lastLogFetch > 0 && now.Sub(r.lastLogFetch) < m.cfg.ExchangeDeadAfter:
		return "a member has lost WAL entries, and the unreachable voter may have the last copy"
	case m.histories.dispute != "":
		return m.histories.dispute
	case m.cfg.Disturbed != nil && m.cfg.Disturbed():
		return "a drill is injecting faults"
	case !slices.ContainsFunc(m.view.Roster.Seats, func(s apply.Seat) bool { return m.stableStandby(s, now) }):
		return "no standby learner has been ready for five minutes"
	}
	return ""
}

func (m *membership) stableStandby(s apply.Seat, now steady.Time) bool {
	since, ready := m.readySince[s.Member]
	return s.Aim == apply.AimSpare && !m.core.Voters().Has(s.Member) && ready && now.Sub(since) >= standbyReadyFor
}
