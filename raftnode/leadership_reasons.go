package raftnode

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode/internal/leading"
	"github.com/quorumkv/quorumkv/raftnode/internal/peers"
)

const (
	// A slow link needs commitRoundTrips for probing and TCP's slow start, and slowLinkByte for each uncommitted byte.
	commitRoundTrips = 8
	slowLinkByte     = time.Second / (32 << 10)

	// congestedBacklog is the size of the uncommitted entries, as a time on a slow link, from which they explain slow commits.
	congestedBacklog = 5 * time.Second
	// spaceDelay allows for members that notice a shared lack of space, or its end, up to one interval apart.
	spaceDelay = spaceInterval * 3 / 2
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
	case w.apply.Late(now) && found(l.live.AppliesFaster(w.apply.Age(now), l.applied)):
		why = "this member does not apply committed entries"
	case l.live.Led(l.term) >= l.cfg.electionTimeout() && found(l.live.CannotForward): // earlier reports are about the previous leader
		why = "the followers' writes do not arrive; check the MTU and the firewall of this host"
	case l.live.since(l.spaceElsewhereSince) >= spaceDelay && found(l.live.HasSpace):
		why = "this member's disk, or a needed follower's disk, is nearly full"
	}
	return why, better
}

// mayStillBeUnfit reports whether this leader has a reason to give way, or cannot tell because a quorum is silent.
func (l *leadership) mayStillBeUnfit() bool {
	why, _ := l.unfit()
	cannotTell := !l.stopped && l.leads() && l.live.QuorumUnheard(l.core.Voters())
	return why != "" || cannotTell
}

// watchSpace measures for how long a successor could have accepted the puts that this leader rejects, or soon will. A rejected put
// does not start the watchdog, so every disk alarm must either count here, or be about to be cleared by a write that the watchdog sees.
func (l *leadership) watchSpace(now time.Duration) {
	ownDisk := l.space.low && !l.cfg.ManualPlacement
	lacksSpace := l.leads() && (ownDisk || l.space.quorum.keepsFollowersAlarm())
	if !lacksSpace || !l.othersMayHaveSpace(now) {
		l.spaceElsewhereSince = l.live.now()
	}
}

func (l *leadership) othersMayHaveSpace(now time.Duration) bool {
	voters := l.core.Voters()
	return l.live.QuorumUnheard(voters) || len(l.live.Electable(now, voters, l.live.HasSpace)) > 0
}

// watchProgress gives the watchdog the state of this leader. queued is set if commands wait to be proposed.
func (l *leadership) watchProgress(now time.Duration, queued bool) leading.Stall {
	if !l.leads() {
		return ""
	}
	voters, ownWALWorks := l.core.Voters(), l.work.walAge() < l.cfg.electionTimeout()
	state := leading.Leader{
		Now: l.live.now(), Election: l.cfg.electionTimeout(), Term: l.term, Queued: queued,
		Applied: l.applied, Commit: l.core.Status().Commit, Durable: l.core.LastDurable().Index, Last: l.core.LastIndex(),
		Transit:     l.backlogTime() + commitRoundTrips*l.live.RoundTrip(now, voters, 0),
		QuorumReady: voters.Elect(func(id uint64) bool { return l.live.Works(id) || id == l.self.Member && ownWALWorks }),
		Backoff:     l.policy.ResignationBackoff(now),
	}
	state.QuorumBehind = !voters.Elect(func(id uint64) bool {
		return id == l.self.Member || l.live.Responds(id) && l.live.Match(id) >= state.Commit
	})
	state.FollowerCouldApply = slices.ContainsFunc(voters, l.live.CouldApply)
	state.Replaceable, state.Confirmed = l.live.Replaceable(now, voters)
	for _, id := range voters {
		state.Matches = append(state.Matches, l.live.Match(id))
	}
	return l.watchdog.Observe(state)
}

// congested reports whether a commit takes so long that no follower could catch up for a transfer, and leases are in danger. A large
// backlog does not count: it explains the delay, and would have to cross the same links again.
func (l *leadership) congested() bool {
	q := &l.work.commit
	return q.Busy() && q.Recent(l.live.now()) >= q.Limit && l.backlogTime() < congestedBacklog
}

// backlogTime returns how long the uncommitted entries take on a slow link.
func (l *leadership) backlogTime() time.Duration {
	return time.Duration(l.core.UncommittedBytes()) * slowLinkByte
}
