// Package placement decides when a leader transfers leadership to a voter that can do the job better. It has no clock and no side effects.
//
// Members exchange reports with their pings. A voter is a candidate while it can lead, has a link to every voter that the leader has a
// link to, and has either more links or a much lower latency. The leader transfers to a voter that has been a candidate for its whole
// waiting period, which grows each time that voter loses leadership.
//
// Stable conditions cannot cause a cycle, because every transfer adds a link, or keeps the links and divides the latency by slowFactor.
// Leading itself can make a member slow. A member that has handed over for slowness therefore keeps reporting the latency that it had as
// the leader, and does not look faster merely because it follows.
package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// A leader is slow if its latency is at least slowFloor, and at least slowFactor times a candidate's.
	slowFloor  = 100 * time.Millisecond
	slowFactor = 4
	// slowMemory is for how long a former leader reports its latency as the leader, unless it leads again.
	slowMemory = 24 * time.Hour
	// urgency divides the waiting periods of a congested leader.
	urgency = 5
	// ManualHold is for how long a leader that an operator has chosen ignores its slowness.
	ManualHold = 10 * time.Minute
)

// Reason says why a candidate is better than the leader.
type Reason string

// The reasons, in order of precedence.
const (
	Links    Reason = "it reaches more voters"
	Slowness Reason = "this member's disk, link or CPU is much slower"
)

// State is what the Policy needs to know about its member.
type State struct {
	Leader, Term uint64
	Voters       apply.Voters
	// CanLead is false while the member is not ready, or its disk or its applies are stalled.
	CanLead bool
	// SendsSnapshot excuses slowness: a snapshot loads the leader, and a new leader would start it again.
	SendsSnapshot bool
	// Congested is set on a leader that takes very long to commit small writes. Its own link then explains why a follower lags, or
	// has lost its link to the leader.
	Congested bool
	// KeepsUp reports, on the leader, whether a follower stores the committed entries.
	KeepsUp func(id uint64) bool
}

// Policy is one member's part of the placement. Call Observe several times a second, also on followers.
type Policy struct {
	meter  *Meter
	losses losses

	leader, term uint64 // the last known leader
	observed     time.Duration
	own          *peerpb.Report
	candidates   []candidate // the best first

	manualTerm, manualTarget uint64 // of the last transfer that an operator has requested from this member
	heldUntil                time.Duration

	slowLatency int64
	slowUntil   time.Duration
}

type candidate struct {
	id                uint64
	report            *peerpb.Report
	moreLinks, faster bool
	since             time.Duration
}

// NewPolicy returns a Policy that reads a Meter.
func NewPolicy(m *Meter) *Policy { return &Policy{meter: m} }

// Observe updates the candidates, and returns a new report for this member's peers.
func (p *Policy) Observe(now time.Duration, s State) *peerpb.Report {
	if now-p.observed > p.meter.unit { // the process was paused
		p.candidates = nil
	}
	p.observed = now
	p.followLeader(now, s)

	p.own = p.meter.measure(now, s.Voters, s.Congested || s.Leader != p.meter.self)
	p.own.Term, p.own.CanLead, p.own.ManualTerm, p.own.ManualTarget = s.Term, s.CanLead, p.manualTerm, p.manualTarget
	if s.Leader != p.meter.self && now < p.slowUntil {
		p.own.LatencyNs = max(p.own.LatencyNs, p.slowLatency)
	}

	previous := p.candidates
	p.candidates = nil
	if s.Leader != p.meter.self {
		return p.own
	}
	for _, id := range s.Voters {
		peer, _ := p.meter.fresh(now, id)
		c := candidate{id: id, report: peer.report, since: now}
		if c.moreLinks, c.faster = p.compare(now, s, c.report); !c.moreLinks && !c.faster || !s.Congested && !s.KeepsUp(id) {
			continue
		}
		if i := slices.IndexFunc(previous, func(old candidate) bool { return old.id == id }); i >= 0 {
			c.since = previous[i].since
		}
		p.candidates = append(p.candidates, c)
	}
	slices.SortStableFunc(p.candidates, func(a, b candidate) int {
		return cmp.Or(len(b.report.Links)-len(a.report.Links), cmp.Compare(a.report.LatencyNs, b.report.LatencyNs))
	})
	return p.own
}

// followLeader counts the loss of a former leader, unless it reports that an operator has chosen its successor.
func (p *Policy) followLeader(now time.Duration, s State) {
	if s.Leader != 0 && s.Term != p.term {
		if p.leader != 0 && p.leader != s.Leader {
			p.losses.add(now, p.leader, p.term)
		}
		if s.Leader == p.meter.self {
			p.slowUntil = 0
		}
		p.leader, p.term, p.candidates, p.heldUntil = s.Leader, s.Term, nil, 0
	}
	for _, id := range s.Voters {
		if r := p.meter.peers[id].report; r.GetManualTerm()+1 == p.term && r.GetManualTarget() == p.leader {
			p.losses.forgive(id, r.GetManualTerm())
			p.heldUntil = cmp.Or(p.heldUntil, now+ManualHold)
		}
	}
}

// compare returns the advantages of a report's sender over this member. A voter that is unfit or lacks one of this member's links has none.
func (p *Policy) compare(now time.Duration, s State, r *peerpb.Report) (moreLinks, faster bool) {
	linked := func(id uint64) bool { return slices.Contains(r.GetLinks(), id) || s.Congested && id == p.meter.self }
	if !r.GetCanLead() || r.GetTerm() != s.Term || !s.Voters.Elect(linked) || apply.Voters(p.own.Links).Count(linked) < len(p.own.Links) {
		return false, false
	}
	slow := p.own.LatencyNs >= max(int64(slowFloor), slowFactor*r.LatencyNs)
	return s.Voters.Count(linked) > len(p.own.Links), slow && !p.Held(now) && !s.SendsSnapshot
}

// Held reports whether an operator has recently chosen the current leader.
func (p *Policy) Held(now time.Duration) bool { return now < p.heldUntil }

// Choose returns the best candidate whose waiting period has passed, or 0. The caller starts the transfer.
func (p *Policy) Choose(now time.Duration) (target uint64, why Reason) {
	for _, c := range p.candidates {
		switch {
		case now-c.since < p.wait(now, c.id):
		case c.moreLinks:
			return c.id, Links
		default:
			p.rememberSlowness(now)
			return c.id, Slowness
		}
	}
	return 0, ""
}

// Resigns reports whether a congested leader should resign. It shortens the waiting periods. The faster candidate has to campaign without
// catching up, so it needs a quorum without this member.
func (p *Policy) Resigns(now time.Duration, voters apply.Voters) bool {
	for _, c := range p.candidates {
		electable := voters.Elect(func(id uint64) bool { return id != p.meter.self && slices.Contains(c.report.Links, id) })
		// If all links have become slow at once, the candidate's next report shows that.
		due := c.since + p.wait(now, c.id)/urgency
		confirmed := p.meter.peers[c.id].responded >= due || now >= due+p.meter.unit*3/2
		if c.faster && electable && confirmed {
			p.rememberSlowness(now)
			return true
		}
	}
	return false
}

func (p *Policy) wait(now time.Duration, id uint64) time.Duration {
	return p.losses.wait(now, id) * p.meter.unit
}

func (p *Policy) rememberSlowness(now time.Duration) {
	p.slowLatency, p.slowUntil = p.own.LatencyNs, now+slowMemory
}

// Failed records that a target has not taken over. All waiting periods start again, because the attempt has paused writes.
func (p *Policy) Failed(now time.Duration, target uint64) {
	p.losses.add(now, target, 0)
	p.candidates = nil
}

// Requested records that an operator has asked this member, the leader of a term, to transfer leadership. The target may be this member.
func (p *Policy) Requested(now time.Duration, term, target uint64) {
	if target != p.meter.self {
		p.manualTerm, p.manualTarget = term, target
		return
	}
	p.followLeader(now, State{Leader: target, Term: term})
	p.heldUntil = now + ManualHold
}
