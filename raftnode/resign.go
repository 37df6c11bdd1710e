package raftnode

import "time"

const (
	// A leader resigns after resignElections election timeouts without a commit, plus the time that a slow link needs: resignRoundTrips
	// for probing and TCP's slow start, and the uncommitted bytes at slowLinkRate.
	resignElections  = 2
	resignRoundTrips = 8
	slowLinkRate     = 32 << 10 // bytes per second

	// Each resignation doubles that timeout, until the member has not resigned for resignMemory times the doubled timeout.
	maxResignBackoff = 5
	resignMemory     = 30
	// abstainElections is for how long a member does not campaign after it has resigned. It has the longest log, and would win.
	abstainElections = 3
)

// commitWatchdog makes a leader resign whose heartbeats arrive while its entries do not, as with a wrong MTU. Raft alone would keep that
// leader indefinitely.
//
// The watchdog acts only while the followers that respond and have nothing to store or apply are a quorum. Otherwise the followers are the
// cause, or could not elect a leader. An ordinary transfer would wait for its target to catch up. A leader that resigns instead
// stops its heartbeats and tells its followers, which react as if it had exited; see succession. Safety does not depend on any of this,
// because it only drops messages and starts an election. Commands that only the old leader has are sent to the next leader.
//
// Times are on the pause-safe clock.
type commitWatchdog struct {
	*replica
	stall      *walWatchdog
	succession *succession
	live       *liveness

	commit   uint64        // the index that has to advance
	deadline time.Duration // for that; 0 while the watchdog has no reason to wait

	backoff    int
	resignedAt time.Duration
}

func (w *commitWatchdog) tick() {
	if w.resigned() {
		w.withdraw()
		return
	}
	if !w.leads() || !w.core.Voters().Elect(w.live.Idle) {
		w.deadline = 0
		return
	}
	switch now, commit := w.live.now(), w.core.Status().Commit; {
	case commit >= w.core.LastDurable().Index:
		w.deadline = 0
	case w.deadline == 0 || commit != w.commit:
		w.commit = commit
		w.deadline = now + w.timeout(now)
	case now >= w.deadline:
		w.deadline, w.backoff = 0, min(w.backoff+1, maxResignBackoff)
		w.resign("the followers get heartbeats but no entries; check the MTU and the firewall of this host")
	}
}

func (w *commitWatchdog) timeout(now time.Duration) time.Duration {
	base := resignElections * max(w.cfg.electionTimeout(), time.Second) // a reconnection takes as long with a short election timeout
	if now-w.resignedAt > resignMemory*base<<w.backoff {
		w.backoff = 0
	}
	transmission := transmissionTime(w.core.Size(w.commit, w.core.LastDurable().Index))
	roundTrip := w.live.RoundTrip(w.env.Clock.Now(), w.core.Voters(), 0)
	return min(base+transmission+resignRoundTrips*roundTrip, w.cfg.requestTimeout()) << w.backoff
}

func transmissionTime(bytes uint64) time.Duration {
	return time.Duration(bytes) * (time.Second / slowLinkRate)
}

func (w *commitWatchdog) resign(reason string) {
	w.logger.Warn("resigning as the leader", "reason", reason, "term", w.term)
	w.withdraw()
}

// resigned reports whether this member has resigned, and raft has not made it a follower yet.
func (w *commitWatchdog) resigned() bool { return w.leads() && w.succession.resignedTerm == w.term }

// withdraw runs on every tick until raft steps down. A follower of an older build ignores the announcement, and times out.
func (w *commitWatchdog) withdraw() {
	w.resignedAt = w.live.now()
	w.stall.silence()
	w.succession.announce()
}

// abstains reports whether raft's clock must stop, so that the other members campaign first.
func (w *commitWatchdog) abstains() bool {
	return w.resignedAt != 0 && w.leader == 0 && w.live.now()-w.resignedAt < abstainElections*w.cfg.electionTimeout()
}
