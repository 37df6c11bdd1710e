package raftnode

import (
	"maps"
	"slices"
	"time"
)

// Hearing is the leader's report on peer liveness. It is immutable.
type Hearing struct {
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

// tick updates the report. [Status] values are compared with ==, so an unchanged report keeps its address.
func (l *liveness) tick() {
	l.silent = nil
	if !l.leads() {
		l.hearing = nil
		return
	}
	l.Lead(l.term, l.core.LastIndex(), l.core.Status().Commit)
	led := l.Led(l.term)
	next := &Hearing{Lagging: map[uint64]time.Duration{}}
	// A member that repairs its WAL polls its peers in turn, so allow one retry interval for each of them.
	threshold := l.cfg.electionTimeout() + time.Duration(len(l.Members()))*max(snapshotRetry, l.cfg.Tick)
	for _, m := range l.Members() {
		if lag := l.Lag(m.ID); !l.KeepsUp(m.ID) {
			next.Lagging[m.ID] = lag.Truncate(time.Second)
		}
		length, silent := l.Silence(m.ID)
		if silent {
			l.silent = append(l.silent, m.ID)
		}
		if length >= threshold {
			next.Silent = append(next.Silent, Silence{Member: m.ID, For: length.Truncate(time.Second), Longer: length >= led})
		}
	}
	if h := l.hearing; h == nil || !slices.Equal(h.Silent, next.Silent) || !maps.Equal(h.Lagging, next.Lagging) {
		l.hearing = next
	}
}

// onlySilentVoter returns the silent voter if this node leads and exactly one voter is silent, and 0 otherwise.
func (l *liveness) onlySilentVoter() (id uint64) {
	for _, member := range l.silent {
		switch {
		case !l.core.Voters().Has(member):
		case id != 0:
			return 0
		default:
			id = member
		}
	}
	return id
}
