package peers

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/timeouts"
	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/raftnode/internal/work"
)

// ledTerm is the last term that this member has led.
type ledTerm struct {
	term          uint64
	since, ticked steady.Time                          // the first and the last call of Lead
	samples       [timeouts.BehindElections + 1]sample // one per election timeout, the newest first
}

// sample is the state of the leader's log at one time.
type sample struct {
	at           steady.Time
	last, commit uint64
}

// follower is what a leader learns about a member during one term.
type follower struct {
	stored      work.Cursor
	keptUp      steady.Time // when it last kept up, or was first seen
	silentSince steady.Time // 0 while it sends messages
}

// Lead records that this member leads a term, and the state of its log. The leader calls it on every tick.
func (t *Table) Lead(term, last, commit uint64) {
	now := t.clock()
	if t.led.term != term {
		t.led = ledTerm{term: term, since: now}
		t.led.samples[0], t.led.samples[1] = sample{now, last, commit}, sample{last: last}
		for _, id := range t.ids() {
			t.records[id].follower = follower{}
		}
	}
	if s := t.led.samples[:]; now.Sub(s[0].at) >= t.election {
		copy(s[1:], s)
		s[0] = sample{now, last, commit}
	}
	t.led.ticked = now
}

// SteppedDown records the end of this member's term.
func (t *Table) SteppedDown() { t.led = ledTerm{} }

// Term returns the term of the last call of Lead, or 0 after SteppedDown.
func (t *Table) Term() uint64 { return t.led.term }

// Led returns for how long this member has led a term, or 0.
func (t *Table) Led(term uint64) time.Duration {
	if t.led.term != term {
		return 0
	}
	return t.clock().Sub(t.led.since)
}

// Track records whether a follower stores the committed entries. timeout is the threshold of Stuck. The leader calls it on every tick.
func (t *Table) Track(id, commit uint64, timeout time.Duration) {
	t.get(id).follower.stored.Update(t.clock(), t.match(id), commit, timeout)
}

// Match returns the last index that a follower is known to have stored.
func (t *Table) Match(id uint64) uint64 { return t.match(id) }

// Forwarded returns the highest sequence number of a peer's Forward messages.
func (t *Table) Forwarded(id uint64) uint64 { return t.get(id).forwarded }

// A follower falls behind in three steps. The more a reaction costs, the later it comes:
//
//	not KeepsUp  one election timeout   no membership change, failure tolerance or transfer counts on it
//	LeftBehind   two election timeouts  it redirects its clients and, if it is idle, may succeed a leader without space
//	Stuck        the request timeout    it fails its health checks, and the cluster needs the disk space of the others

// KeepsUp reports whether a member is alive, and has stored everything that the leader's log had an election timeout ago.
func (t *Table) KeepsUp(id uint64) bool {
	return id == t.self || t.Alive(id) && t.match(id) >= t.led.samples[1].last
}

// LeftBehind reports whether a follower is silent, or lacks entries that the others have committed long ago.
func (t *Table) LeftBehind(id uint64) bool {
	r := t.get(id)
	stored := r.follower.stored
	if stored.Moved == 0 { // not tracked yet
		return false
	}
	lastActive := min(stored.Moved, max(r.raft.at, t.led.since))
	inactive := t.clock().Sub(lastActive) >= timeouts.BehindElections*t.election
	lacksOldEntries := stored.Index < t.led.samples[timeouts.BehindElections].commit
	distant := len(r.ping.RoundTrips) > 0 && slices.Min(r.ping.RoundTrips) >= t.election
	lagExplained := r.starting || distant
	return inactive || lacksOldEntries && !lagExplained
}

// Stuck reports whether a follower has stored no committed entry for so long that its requests have failed.
func (t *Table) Stuck(id uint64) bool { return t.get(id).follower.stored.Stuck }

// LowOnSpace reports whether a follower's disk is nearly full.
func (t *Table) LowOnSpace(id uint64) bool { return t.get(id).lowOnSpace }

// Lag returns for how long a member has not kept up. The leader calls it on every tick.
func (t *Table) Lag(id uint64) time.Duration {
	f, now := &t.get(id).follower, t.clock()
	if t.KeepsUp(id) || f.keptUp == 0 {
		f.keptUp = now
	}
	return now.Sub(f.keptUp)
}

// Silence reports whether a member has sent nothing for an election timeout, and for how long in this term. The leader calls it on every
// tick.
func (t *Table) Silence(id uint64) (length time.Duration, silent bool) {
	r, now := t.get(id), t.clock()
	if id == t.self || r.heard.within(t.election, now) {
		r.follower.silentSince = 0
		return 0, false
	}
	r.follower.silentSince = cmp.Or(r.follower.silentSince, max(cmp.Or(r.heard.at, t.led.ticked), t.led.since))
	return now.Sub(r.follower.silentSince), true
}
