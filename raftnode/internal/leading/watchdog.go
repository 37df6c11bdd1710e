package leading

import (
	"time"

	"github.com/quorumkv/quorumkv/internal/timeouts"
	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
)

const (
	// commitUnits is for how long a leader waits for a commit that nothing is known to hold up, in addition to [Leader.Transit].
	commitUnits = 2
	// blockedUnits is for how long it waits otherwise. If a silent voter is down, the followers' reports show that by then.
	blockedUnits = timeouts.LinkUnits
)

// Stall is the reason why a leader has to resign, or "".
type Stall string

const (
	// EntriesLost means that the voters which a commit needs are ready, and still acknowledge nothing.
	EntriesLost Stall = "the followers get heartbeats but no entries; check the MTU, the firewall and the disk of this host"
	// Blocked means that the leader waits for its own work, or for voters that are slow or silent.
	Blocked Stall = "this member completes no write, and the other voters may have a quorum that can; " +
		"check the disks of all members and the links of this host"
)

// Leader is the state of a leader at one tick.
type Leader struct {
	Now      steady.Time
	Election time.Duration

	Term                           uint64
	Applied, Commit, Durable, Last uint64
	Matches                        []uint64 // the last index that each voter has stored
	// Queued is set if commands wait to be proposed.
	Queued bool
	// Transit is how long the uncommitted entries may take to reach a quorum over slow links.
	Transit time.Duration

	// QuorumReady is set if the voters that are known to work, which may include the leader, are a quorum.
	QuorumReady bool
	// QuorumBehind is set unless the leader and the responding voters that have all committed entries are a quorum.
	QuorumBehind bool
	// FollowerCouldApply is set if a voter reports nothing that would hold up its applies. The leader hears a member of every quorum.
	FollowerCouldApply bool
	// Replaceable is set unless the leader has evidence that the other voters lack a healthy, connected quorum. Confirmed is set if such
	// evidence has had time to arrive.
	Replaceable, Confirmed bool

	// Backoff is the number of times that the timeout has doubled because of earlier attempts.
	Backoff int
}

// hasWork reports whether a write has yet to take effect on the leader or on a quorum. Committed writes count too: a member with an old
// state can reject a put, or fail the login before it, so that the leader never sees that put.
func (l Leader) hasWork() bool {
	writesWait := min(l.Commit, l.Durable) < l.Last || l.Queued
	applyWaits := l.Applied < l.Commit && l.FollowerCouldApply
	return writesWait || applyWaits || l.QuorumBehind
}

// Watchdog bounds the time for which a leader that completes no write keeps the other voters from electing a successor (guarantee L1).
//
// A member writes to its disk in the background, so a leader sends heartbeats whatever happens to its disk or to its entries. The Watchdog
// restores Raft's assumption that a leader which cannot work falls silent. It needs no evidence of a better leader, because a faulty leader
// may be unable to receive any. Instead, the leader needs evidence to stay: that the others share its trouble, or have no quorum.
type Watchdog struct {
	inherited uint64 // the end of the log when the term began

	// A term is established once it has had a quiet period without a long stall.
	established bool
	quietSince  steady.Time

	progress progress
	since    steady.Time   // the start of the stall
	transit  time.Duration // at that time, so that later entries do not extend the timeout
}

// progress changes whenever replication or applying advances.
type progress struct {
	term, commit, applied uint64
	// caughtUp sums up the voters' logs. It ignores new entries, which a minority could keep storing while nothing commits.
	caughtUp uint64
	// uncommitted makes the wait for a commit begin when there is something to commit.
	uncommitted bool
}

// Observe takes the leader's state on every tick, and returns the reason why the leader has to resign now, if there is one.
func (w *Watchdog) Observe(l Leader) Stall {
	w.track(l)
	stall, timeout := Blocked, w.blockedTimeout(l)
	if l.Commit < l.Last && l.QuorumReady {
		stall, timeout = EntriesLost, w.lostTimeout(l)
	}
	if !l.Confirmed { // flapping links can keep the evidence incomplete indefinitely
		timeout += timeouts.LinkUnits * timeouts.Unit(l.Election)
	}
	if l.Now.Sub(w.since) < timeout {
		return ""
	}
	return stall
}

// lostTimeout always backs off, because nothing shows whether a successor's entries would arrive.
func (w *Watchdog) lostTimeout(l Leader) time.Duration {
	return min(commitUnits*timeouts.Unit(l.Election)+w.transit, timeouts.Request(l.Election)) << l.Backoff
}

// blockedTimeout backs off only if the trouble began with the term, because leading itself may then be its cause.
func (w *Watchdog) blockedTimeout(l Leader) time.Duration {
	timeout := blockedUnits * timeouts.Unit(l.Election)
	if w.established {
		return timeout
	}
	return max(timeout, l.Election<<l.Backoff)
}

func (w *Watchdog) track(l Leader) {
	if l.Term != w.progress.term {
		*w = Watchdog{inherited: l.Last, quietSince: l.Now}
	}
	previous := w.progress
	w.progress = w.measure(l)
	stalled := l.hasWork() && w.progress == previous && l.Replaceable
	if !stalled {
		w.since, w.transit = l.Now, l.Transit
	}
	if l.Now.Sub(w.since) >= l.Election {
		w.quietSince = l.Now
	}
	w.established = w.established || l.Now.Sub(w.quietSince) >= blockedUnits*timeouts.Unit(l.Election)
}

func (w *Watchdog) measure(l Leader) progress {
	p := progress{term: l.Term, commit: l.Commit, applied: l.Applied, uncommitted: l.Commit < l.Last}
	goal := max(l.Commit, w.inherited) // entries of earlier terms are not committed one by one
	for _, match := range l.Matches {
		p.caughtUp += min(match, goal)
	}
	return p
}
