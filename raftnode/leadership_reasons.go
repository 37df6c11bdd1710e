package raftnode

import (
	"time"

	"github.com/quorumkv/quorumkv/internal/timeouts"
	"github.com/quorumkv/quorumkv/raftnode/internal/peers"
	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
)

const (
	// A leader cannot commit if it has not done so for commitElections election timeouts, plus the time that a slow link needs:
	// commitRoundTrips for probing and TCP's slow start, and slowLinkByte for each uncommitted byte.
	commitElections  = 2
	commitRoundTrips = 8
	slowLinkByte     = time.Second / (32 << 10)

	// blockedUnits is for how long a leader may block an unheard quorum. If a silent voter is down, the followers' reports show that sooner.
	blockedUnits = timeouts.LinkUnits

	// congestedBacklog is the size of the uncommitted entries, as a time on a slow link, from which they explain slow commits.
	congestedBacklog = 5 * time.Second
)

// canLead reports whether this member is fit to lead.
func (l *leadership) canLead(s *Status) bool {
	now := l.live.now()
	intact := s.Ready && s.Damage == ""
	diskWorks := !s.LowOnSpace && l.work.walAge() <= l.work.wal.Limit && !l.work.flush.Late(now)
	timely := l.work.apply.Age(now) <= l.cfg.electionTimeout() && !l.progress.forwards.late()
	return intact && diskWorks && timely
}

// unfit returns why this leader should give way, and the voters that would do better. The reason is empty unless they can win without
// this member, which may be unable to save its vote. A leader that serves reads is better than none.
func (l *leadership) unfit() (why string, better []uint64) {
	if l.stopped || !l.leads() {
		return "", nil
	}
	now, w := l.live.now(), l.work
	found := func(evidence peers.Evidence) bool {
		better = l.live.Electable(l.env.Clock.Now(), l.core.Voters(), evidence)
		return len(better) > 0
	}
	switch {
	case w.walAge() > w.wal.Limit && found(l.live.StoresFaster(w.walAge(), l.core.LastDurable().Index)):
		why = "this member's WAL is stalled"
	case w.flush.Late(now) && found(l.live.FlushesFaster(w.flush.Age(now))):
		why = "this member's state file is stalled"
	case w.apply.Late(now) && l.lost.reason == "" && found(l.live.AppliesFaster(w.apply.Age(now), l.applied)):
		why = "this member does not apply committed entries"
	case l.live.Led(l.term) >= l.cfg.electionTimeout() && found(l.live.CannotForward): // earlier reports are about the previous leader
		why = "the followers' writes do not arrive; check the MTU and the firewall of this host"
	// Members notice a shared lack of space, and its end, up to one interval apart.
	case l.space.low && now.Sub(l.space.aloneSince) >= spaceInterval*3/2 && !l.cfg.ManualPlacement && found(l.live.HasSpace):
		why = "this member's disk is nearly full"
	}
	return why, better
}

// commitDeadline is the time by which the commit index has to advance, or a voter has to get closer to goal.
type commitDeadline struct {
	term, commit uint64
	goal         uint64 // the end of the entries that a voter must store before its acknowledgements can commit anything
	missing      uint64 // how many of these the voters lack, in total
	at           steady.Time
	idleAt       steady.Time // when a quorum of followers was last idle
}

// cannotCommit reports whether this leader's heartbeats arrive while its entries do not, as with a wrong MTU. Unless the idle followers are
// a quorum, they are the cause, or could not elect a leader. Nothing shows whether their own entries would arrive, so the timeout doubles
// with the backoff.
func (l *leadership) cannotCommit(backoff int) bool {
	now, commit, last, d := l.live.now(), l.core.Status().Commit, l.core.LastDurable().Index, &l.committing
	if l.work.walStall > 0 {
		last = l.core.LastIndex()
	}
	idle := l.core.Voters().Elect(l.live.Idle)
	if commit >= last || !idle && now.Sub(d.idleAt) > l.cfg.electionTimeout()/2 {
		*d = commitDeadline{}
		return false
	} else if !idle { // short writes only pause the timeout, because their acknowledgements may be what is lost
		d.at = d.at.Add(l.cfg.Tick)
		return false
	}
	goal, missing := commit, uint64(0)
	if d.term == l.term && d.commit == commit {
		goal = d.goal
	} else if l.core.Committed().Term < l.term { // entries of earlier terms are not committed one by one
		goal = last - 1
	}
	for _, id := range l.core.Voters() {
		missing += goal - min(goal, l.live.Match(id))
	}
	if d.term != l.term || d.commit != commit || missing < d.missing {
		timeout := commitElections*l.live.Unit() + l.backlogTime() + commitRoundTrips*l.live.RoundTrip(l.env.Clock.Now(), l.core.Voters(), 0)
		if last > l.core.LastDurable().Index { // the size of these entries is not known
			timeout = l.cfg.requestTimeout()
		}
		*d = commitDeadline{term: l.term, commit: commit, goal: goal, missing: missing}
		d.at = now.Add(min(timeout, l.cfg.requestTimeout()) << backoff)
	}
	d.idleAt = now
	return now >= d.at
}

// blockage is a period in which a leader's commit index stands still beside a quorum that may be able to work without it.
type blockage struct {
	term, commit uint64
	since        steady.Time
}

// blocksUnheardQuorum reports whether this leader has unfinished entries and commits nothing, while its heartbeats keep a follower from
// electing a leader with voters that this member does not hear. A hung disk is enough for that, because a leader must save the run of a
// restarted follower before it hears that follower. The other reasons need evidence from a whole quorum, which then never arrives.
//
// The timeout does not depend on placement or on the successor's past. It grows only with this member's own backoff, as for a handover.
func (l *leadership) blocksUnheardQuorum(backoff int) bool {
	now, commit, b := l.live.now(), l.core.Status().Commit, &l.blocked
	unfinished := min(l.applied, l.core.LastDurable().Index) < l.core.LastIndex()
	advanced := b.term != l.term || b.commit != commit
	if advanced || !unfinished || !l.live.UnheardQuorum(l.env.Clock.Now(), l.core.Voters(), commit) {
		*b = blockage{term: l.term, commit: commit, since: now}
	}
	return now.Sub(b.since) >= max(blockedUnits*l.live.Unit(), l.cfg.electionTimeout()<<backoff)
}

// congested reports whether a commit takes so long that no follower could catch up for a transfer, and leases are in danger. A large
// backlog does not count: it explains the delay, and would have to cross the same links again.
func (l *leadership) congested() bool {
	q := &l.work.commit
	return q.Busy() && q.Recent(l.live.now()) >= q.Limit && l.backlogTime() < congestedBacklog
}

// backlogTime returns how long the uncommitted entries take on a slow link.
func (l *leadership) backlogTime() time.Duration {
	return time.Duration(l.core.Size(l.core.Status().Commit, l.core.LastDurable().Index)) * slowLinkByte
}
