package leases

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// question is a message of a member, maybe of this one, about leases.
type question struct {
	from uint64
	id   *peerpb.RequestID
	look bool
	came time.Duration // on the pause-safe clock
	// after is the index up to which this member must have applied or scanned its log before it responds. It covers every grant and
	// revocation that was acknowledged to any client when the question came.
	after uint64
}

// item is one lease that a question is about.
type item struct {
	*question
	place uint32
	lease int64
}

// round confirms renewals: the voters and this member reset the deadlines of its leases, in this term. It serves the questions that came
// before it started.
//
// The next round starts when this one ends, after a tick, or as soon as it is full. So a fast network batches renewals without a timer, and a
// slow one has several rounds in flight. An acknowledgement counts for as long as a call can wait for it.
type round struct {
	number  uint64
	started time.Duration
	leases  []int64
	items   []item
	acks    []uint64
}

// questionID orders the questions of one member.
type questionID struct{ epoch, counter uint64 }

// takeQuestion takes a question, if this member leads and has room. One that gets no answer is asked again.
func (l *Lessor) takeQuestion(from uint64, m *peerpb.LeaseRenew) {
	d := l.lead
	if !l.isNew(from, m.GetId()) || d == nil {
		return
	}
	if d.items+len(m.GetLeases()) > maxItemsPerCall*l.cfg.MaxCalls {
		l.answer(from, &peerpb.LeaseRenewed{Id: m.GetId(), Overloaded: true})
		return
	}
	q := &question{
		from: from, id: m.GetId(), look: m.GetLook(), came: l.clock.steady.Elapsed(), after: max(m.GetApplied(), l.host.Answered()),
	}
	for place, id := range m.GetLeases() {
		d.waiting = append(d.waiting, item{question: q, place: uint32(place), lease: id})
	}
	d.items += len(m.GetLeases())
	d.unapplied.wanted = max(d.unapplied.wanted, q.after)
	l.host.Schedule()
}

// isNew tells whether a question is newer than all that came from that member. A second copy of an old one must
// not renew a lease that nobody wants any more. One that was overtaken is asked again.
func (l *Lessor) isNew(from uint64, id *peerpb.RequestID) bool {
	newest, q := l.newest[from], questionID{epoch: id.GetEpoch(), counter: id.GetCounter()}
	if q.epoch < newest.epoch || q.epoch == newest.epoch && q.counter <= newest.counter {
		return false
	}
	l.newest[from] = q
	return true
}

func (l *Lessor) answer(to uint64, m *peerpb.LeaseRenewed) {
	if to == l.cfg.Self.Member {
		l.takeAnswer(to, m)
		return
	}
	l.host.Send(to, &peerpb.Message{Body: &peerpb.Message_LeaseRenewed{LeaseRenewed: m}})
}

// progress is everything that a deferred item can be waiting for.
type progress struct {
	applied, horizon, base uint64
	surveyed               bool
}

// nextRound takes up to maxAsked waiting items, and returns a round of those that can be confirmed now.
func (l *Lessor) nextRound(s Standing) *round {
	d := l.lead
	u := &d.unapplied
	if p := (progress{s.Applied, u.Horizon(s.Applied), u.base, d.settled}); p != d.deferredAt {
		d.waiting, d.deferred, d.deferredAt = append(d.waiting, d.deferred...), nil, p
	}
	r := &round{started: l.cfg.Clock.Now()}
	now := l.Now()
	taken := d.waiting[:min(len(d.waiting), maxAsked)]
	for _, it := range taken {
		e, found := l.get(it.lease)
		renews := found && !it.look
		if renews && !e.expiring {
			l.renew(e, now) // even if the item is deferred: a lease must not expire while its renewal waits here
		}
		switch {
		case !u.covers(s, it.after), u.changes(s, it.lease, found),
			it.look && !d.settled: // this table alone may know too little
			d.deferred = append(d.deferred, it)
			continue
		case renews && e.expiring:
			e.held = append(e.held, it)
			continue
		case renews:
			r.leases = append(r.leases, it.lease)
		}
		r.items = append(r.items, it)
	}
	clear(taken)
	d.waiting = d.waiting[len(taken):]
	return r
}

// startRound starts the next round, if there is something to confirm and no recent round is in flight. A full round does not wait, because
// the round trip would then limit the rate of renewals.
func (l *Lessor) startRound(s Standing) {
	d := l.lead
	if len(d.waiting)+len(d.deferred) == 0 {
		return
	}
	if last := d.inFlight(d.number); last != nil && len(d.waiting) < maxAsked && l.cfg.Clock.Now()-last.started < l.cfg.Tick {
		return
	}
	l.lookAhead(s)
	r := l.nextRound(s)
	if len(r.items) == 0 {
		if len(d.waiting) > 0 {
			l.host.Schedule()
		}
		return
	}
	if len(d.waiting) >= maxAsked {
		l.host.Schedule()
	}
	d.number++
	r.number, d.rounds = d.number, append(d.rounds, r)
	for _, id := range s.Voters {
		if id != l.cfg.Self.Member {
			l.host.Send(id, &peerpb.Message{Body: &peerpb.Message_LeaseRound{
				LeaseRound: &peerpb.LeaseRound{Term: d.term, Number: d.number, Leases: r.leases},
			}})
		}
	}
	l.endRound(r, l.cfg.Self.Member)
}

// inFlight returns the round with that number, or nil if it has ended.
func (d *leading) inFlight(number uint64) *round {
	for _, r := range d.rounds {
		if r.number == number {
			return r
		}
	}
	return nil
}

// joinRound takes part in the leader's round: in this member's own, durable term only, which is what makes a deposed leader
// unable to confirm anything. Leases that are not here yet will be granted here later, so they lose nothing.
func (l *Lessor) joinRound(from uint64, m *peerpb.LeaseRound) {
	s := l.host.Standing()
	if !s.Running || m.GetTerm() != s.DurableTerm || m.GetTerm() == l.joined.term && m.GetNumber() <= l.joined.number {
		return
	}
	l.joined.term, l.joined.number = m.GetTerm(), m.GetNumber()
	now := l.Now()
	for _, id := range m.GetLeases() {
		if e, ok := l.get(id); ok {
			l.renew(e, now)
		}
	}
	l.host.Send(from, &peerpb.Message{Body: &peerpb.Message_LeaseRoundAck{
		LeaseRoundAck: &peerpb.LeaseRoundAck{Term: m.GetTerm(), Number: m.GetNumber()},
	}})
}

func (l *Lessor) roundJoined(from uint64, m *peerpb.LeaseRoundAck) {
	d := l.lead
	if d == nil || m.GetTerm() != d.term {
		return
	}
	if r := d.inFlight(m.GetNumber()); r != nil {
		l.endRound(r, from)
	}
}

// endRound counts one voter's part in the round. A majority's confirms it, and everybody is answered.
func (l *Lessor) endRound(r *round, voter uint64) {
	d, voters := l.lead, l.host.Standing().Voters
	if slices.Contains(r.acks, voter) || !voters.Has(voter) {
		return
	}
	r.acks = append(r.acks, voter)
	if len(r.acks) < voters.Quorum() {
		return
	}
	d.rounds = slices.DeleteFunc(d.rounds, func(other *round) bool { return other == r })
	l.answerItems(r.items)
	l.host.Schedule() // the next round may start
}

// answerItems answers what a round has confirmed.
func (l *Lessor) answerItems(items []item) {
	for len(items) > 0 {
		q := items[0].question
		m := &peerpb.LeaseRenewed{Id: q.id}
		for len(items) > 0 && items[0].question == q {
			if value, ok := l.value(items[0]); ok {
				m.Places = append(m.Places, items[0].place)
				m.Values = append(m.Values, value)
			}
			items = items[1:]
		}
		l.reply(q, m)
	}
}

func (l *Lessor) reply(q *question, m *peerpb.LeaseRenewed) {
	if len(m.Places) > 0 {
		l.lead.items -= len(m.Places)
		l.answer(q.from, m)
	}
}

// value is the answer to one confirmed item, unless it has to wait: for the revocation of a lease that expired while
// the round took its time.
func (l *Lessor) value(it item) (value int64, ok bool) {
	e, found := l.get(it.lease)
	switch {
	case !found:
		return NoLease, true
	case it.look:
		return e.remaining(l.Now()), true
	case e.expiring:
		e.held = append(e.held, it)
		return 0, false
	}
	return int64(e.ttl / time.Second), true
}

// remaining is in milliseconds, rounded up so that it never shortens, and never negative.
func (e *leased) remaining(now time.Duration) int64 {
	left := max(0, e.deadline-now)
	ms := left / time.Millisecond
	if left%time.Millisecond > 0 {
		ms++
	}
	return int64(ms)
}

// releaseHeld passes the renewals of a lease that has ended to the next round. Without a round, a deposed leader could deny a lease that its
// successor has granted under the same ID.
func (l *Lessor) releaseHeld(e *leased) {
	if l.lead != nil {
		l.lead.waiting, e.held = append(l.lead.waiting, e.held...), nil
	}
}

// dropOldItems forgets the rounds whose calls have timed out. It also forgets the items that have not got into a round for an election
// timeout: a call that still waits has been repeated by then. Pauses do not count, or a leader that is short of CPU time could drop every
// repetition of a call.
func (l *Lessor) dropOldItems(now time.Duration) {
	d := l.lead
	for len(d.rounds) > 0 && now-d.rounds[0].started > l.cfg.Patience {
		d.items -= len(d.rounds[0].items)
		d.rounds = slices.Delete(d.rounds, 0, 1)
	}
	oldest := l.clock.steady.Elapsed() - l.cfg.Election
	abandoned := func(it item) bool { return it.came < oldest }
	before := len(d.waiting) + len(d.deferred)
	d.waiting, d.deferred = slices.DeleteFunc(d.waiting, abandoned), slices.DeleteFunc(d.deferred, abandoned)
	d.items -= before - len(d.waiting) - len(d.deferred)
}
