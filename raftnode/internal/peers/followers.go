package peers

import (
	"cmp"
	"time"

	"github.com/quorumkv/quorumkv/raftnode/internal/work"
)

// BehindElections is the number of election timeouts after which a follower is left behind.
const BehindElections = 2

// ledTerm is the last term that this member has led.
type ledTerm struct {
	term          uint64
	since, ticked time.Duration // the first and the last call of Lead
}

// follower is what a leader learns about a member during one term.
type follower struct {
	stored      work.Cursor
	keptUp      time.Duration // when it last kept up, or was first seen
	silentSince time.Duration // 0 while it sends messages
}

// Lead records that this member leads a term, and reports whether the term is new. The leader calls it on every tick.
func (t *Table) Lead(term uint64) (first bool) {
	now := t.clock()
	if first = t.led.term != term; first {
		t.led = ledTerm{term: term, since: now}
		for _, id := range t.ids() {
			t.records[id].follower = follower{}
		}
	}
	t.led.ticked = now
	return first
}

// Led returns for how long this member has led a term, or 0.
func (t *Table) Led(term uint64) time.Duration {
	if t.led.term != term {
		return 0
	}
	return t.clock() - t.led.since
}

// Stored records how much of the leader's log a follower has. timeout is the threshold of Stuck.
func (t *Table) Stored(id, match, commit uint64, timeout time.Duration) {
	t.get(id).follower.stored.Update(t.clock(), match, commit, timeout)
}

// Match returns the last index that a follower is known to have stored.
func (t *Table) Match(id uint64) uint64 { return t.get(id).follower.stored.Index }

// LeftBehind reports whether a follower has recently sent no response, or stores none of the committed entries.
func (t *Table) LeftBehind(id uint64) bool {
	r := t.get(id)
	moved := r.follower.stored.Moved
	return moved != 0 && t.clock()-min(moved, max(r.raft.at, t.led.since)) >= BehindElections*t.election
}

// Stuck reports whether a follower has stored no committed entry for so long that its requests have failed.
func (t *Table) Stuck(id uint64) bool { return t.get(id).follower.stored.Stuck }

// Idle reports whether a follower responds, and has nothing to store or apply.
func (t *Table) Idle(id uint64) bool { return id != t.self && t.Alive(id) && !t.get(id).busy }

// LowOnSpace reports whether a follower's disk is nearly full.
func (t *Table) LowOnSpace(id uint64) bool { return t.get(id).lowOnSpace }

// Lag returns for how long a member has not kept up. The leader calls it on every tick.
func (t *Table) Lag(id uint64, keepsUp bool) time.Duration {
	f, now := &t.get(id).follower, t.clock()
	if keepsUp || f.keptUp == 0 {
		f.keptUp = now
	}
	return now - f.keptUp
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
	return now - r.follower.silentSince, true
}
