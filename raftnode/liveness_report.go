package raftnode

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Hearing is the leader's report on peer liveness. It is immutable.
type Hearing struct {
	// Margin is the failure tolerance: how many more voters may fail before quorum is lost. It counts only the voters that keep
	// up, and is negative if they are not a quorum.
	Margin int
	// Silent lists the unreachable members, ordered by ID. A member that is repairing its WAL is not listed.
	Silent []Silence
	// Lagging has the members that do not keep up, including the silent ones, and for how long, in whole seconds.
	Lagging map[uint64]time.Duration
}

// Silence describes an unreachable member.
type Silence struct {
	Member uint64
	// For is how long the member has been silent, in whole seconds.
	For time.Duration
	// Longer is set if the silence began at an unknown time before this node became the leader.
	Longer bool
}

// livenessReport is what a leader tracks in order to publish a [Hearing]. Its times are on the pause-safe clock.
type livenessReport struct {
	term        uint64                   // in which this node leads; 0 if it does not
	leaderSince time.Duration            // the first tick as the leader of that term
	silent      []silentPeer             // ordered by ID
	keptUp      map[uint64]time.Duration // when each member last kept up, or was first seen
	published   *Hearing
}

// silentPeer is a member that has sent nothing for an election timeout.
type silentPeer struct {
	member uint64
	since  time.Duration
}

// tick updates the report.
func (l *liveness) tick(keepsUp func(id uint64) bool) {
	r, now := &l.report, l.now()
	switch {
	case !l.leads():
		*r = livenessReport{}
		return
	case r.term != l.term:
		*r = livenessReport{term: l.term, leaderSince: now, keptUp: map[uint64]time.Duration{}}
	}
	var silent []silentPeer
	lagging := map[uint64]time.Duration{}
	for _, m := range l.Members() {
		if keepsUp(m.ID) {
			r.keptUp[m.ID] = now
		} else {
			r.keptUp[m.ID] = cmp.Or(r.keptUp[m.ID], now)
			lagging[m.ID] = (now - r.keptUp[m.ID]).Truncate(time.Second)
		}
		last, ever := l.lastMessage[m.ID]
		if m.ID != l.self.Member && !(ever && now-last.steady < l.cfg.electionTimeout()) {
			silent = append(silent, silentPeer{member: m.ID, since: r.silentSince(m.ID, last.steady, now)})
		}
	}
	r.silent = silent
	voters := l.core.Voters()
	// A member that repairs its WAL polls its peers in turn, so allow one retry interval for each of them.
	threshold := l.cfg.electionTimeout() + time.Duration(len(l.Members()))*max(snapshotRetry, l.cfg.Tick)
	r.publish(&Hearing{Margin: voters.Count(keepsUp) - voters.Quorum(), Lagging: lagging}, now, threshold)
}

// onlySilentVoter returns the silent voter if this node leads and exactly one voter is silent, and 0 otherwise.
func (l *liveness) onlySilentVoter() (id uint64) {
	for _, p := range l.report.silent {
		switch {
		case !l.core.Voters().Has(p.member):
		case id != 0:
			return 0
		default:
			id = p.member
		}
	}
	return id
}

// silentSince returns when a member's silence began. last is the time of its last message, or 0 if there was none.
func (r *livenessReport) silentSince(member uint64, last, now time.Duration) time.Duration {
	if i := slices.IndexFunc(r.silent, func(p silentPeer) bool { return p.member == member }); i >= 0 {
		return r.silent[i].since
	}
	if last == 0 {
		return now
	}
	return max(last, r.leaderSince)
}

// publish replaces the published report if its content has changed. [Status] values are compared with ==, so an unchanged report has to
// keep its address.
func (r *livenessReport) publish(next *Hearing, now, threshold time.Duration) {
	for _, p := range r.silent {
		if d := now - p.since; d >= threshold {
			next.Silent = append(next.Silent, Silence{Member: p.member, For: d.Truncate(time.Second), Longer: p.since <= r.leaderSince})
		}
	}
	if r.published == nil || r.published.Margin != next.Margin || !slices.Equal(r.published.Silent, next.Silent) ||
		!maps.Equal(r.published.Lagging, next.Lagging) {
		r.published = next
	}
}
