package leases

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Call is a client's renewal of a lease, or a look at it, on its way to the leader and back. Done runs exactly once,
// on the loop, and is then set to nil. A call is used once.
type Call struct {
	ID int64
	// Look leaves the lease as it is.
	Look bool
	// FailFast lets the call end after an election timeout if this member is impaired or has no contact with a quorum. It is for a
	// client that then tries another member.
	FailFast bool
	// Done gets the time to live in seconds, or what remains of it in milliseconds for a look; NoLease when there is no
	// such lease. With an error the lease may have been renewed or not.
	Done func(value int64, err error)

	started  time.Duration
	deadline time.Duration
	batch    *batch // the newest message that carries it
	finished bool
}

// NoLease is the value of a call for a lease that does not exist.
const NoLease = -1

// callQueue has the calls of this member's clients. What waits when the loop turns goes to the leader in one message.
type callQueue struct {
	waiting []*Call
	batches []*batch // sent, oldest first
	order   []*Call  // in order of arrival, and therefore of deadlines
	open    int
	number  uint64 // of the last message
}

// batch is a message to the leader. An answer counts however late it comes, and whatever was sent after it: no call
// in it is younger than the message.
type batch struct {
	number uint64
	to     uint64
	sent   time.Duration
	calls  []*Call // by place
}

// Call takes a client's renewal of a lease, or look at it. It is refused at once when as many wait as may.
func (l *Lessor) Call(c *Call) {
	q := &l.calls
	if q.open >= l.cfg.MaxCalls {
		c.Done(0, l.cfg.Overloaded)
		return
	}
	c.started = l.cfg.Clock.Now()
	c.deadline = c.started + l.cfg.Patience
	q.open++
	q.waiting = append(q.waiting, c)
	q.order = append(q.order, c)
	l.host.Schedule()
}

// askLeader sends what waits to the leader, which may be this member.
func (l *Lessor) askLeader(s Standing) {
	q := &l.calls
	if s.Leader == 0 || len(q.waiting) == 0 {
		return
	}
	waiting := q.waiting
	q.waiting = nil
	for _, look := range [...]bool{false, true} {
		var calls []*Call
		for _, c := range waiting {
			if c.Look == look && !c.finished {
				calls = append(calls, c)
			}
		}
		for part := range slices.Chunk(calls, maxAsked) {
			l.sendCalls(s, part, look)
		}
	}
}

func (l *Lessor) sendCalls(s Standing, calls []*Call, look bool) {
	q := &l.calls
	q.number++
	b := &batch{number: q.number, to: s.Leader, sent: l.cfg.Clock.Now(), calls: calls}
	q.batches = append(q.batches, b)
	m := &peerpb.LeaseRenew{
		Id:      l.id(b.number),
		Applied: s.Applied,
		Leases:  make([]int64, len(calls)),
		Look:    look,
	}
	for i, c := range calls {
		c.batch = b
		m.Leases[i] = c.ID
	}
	if b.to == l.cfg.Self.Member {
		l.takeQuestion(b.to, m)
		return
	}
	l.host.Send(b.to, &peerpb.Message{Body: &peerpb.Message_LeaseRenew{LeaseRenew: m}})
}

// takeAnswer takes the leader's answers.
func (l *Lessor) takeAnswer(from uint64, m *peerpb.LeaseRenewed) {
	q := &l.calls
	if !l.owns(m.GetId()) {
		return
	}
	i, ok := slices.BinarySearchFunc(q.batches, m.GetId().GetCounter(), func(b *batch, number uint64) int {
		return cmp.Compare(b.number, number)
	})
	if !ok || q.batches[i].to != from {
		return
	}
	b := q.batches[i]
	if m.GetOverloaded() {
		for _, c := range b.calls {
			if c.batch == b {
				q.finish(c, 0, l.cfg.Overloaded)
			}
		}
		return
	}
	for i, place := range m.GetPlaces() {
		if int(place) < len(b.calls) {
			q.finish(b.calls[place], m.GetValues()[i], nil)
		}
	}
}

func (q *callQueue) finish(c *Call, value int64, err error) {
	if c.finished {
		return
	}
	done := c.Done
	c.finished, c.Done, c.batch = true, nil, nil
	q.open--
	done(value, err)
}

// again lets every call that was sent wait for the next leader.
func (q *callQueue) again() { q.resend(func(*batch) bool { return true }) }

// retryCalls repeats the calls that have had no response for half an election timeout.
// A repeated call gets a new round, so this also makes up for lost rounds. The leader repeats its own calls too.
func (l *Lessor) retryCalls(now time.Duration) {
	l.calls.resend(func(b *batch) bool { return now-b.sent >= l.cfg.Election/2 })
}

func (q *callQueue) resend(which func(*batch) bool) {
	for _, b := range q.batches {
		if !which(b) {
			continue
		}
		for _, c := range b.calls {
			if c.batch == b && !c.finished {
				c.batch = nil
				q.waiting = append(q.waiting, c)
			}
		}
	}
}

func (q *callQueue) expire(now time.Duration, why func(started time.Duration) error) {
	for _, c := range q.order {
		if c.deadline > now {
			break
		}
		if !c.finished {
			q.finish(c, 0, why(c.started))
		}
	}
}

// shortLeaseElections is the TTL, in election timeouts, below which a keep-alive cannot wait for its member to become impaired.
const shortLeaseElections = 10

// holdElections limits that wait, because a follower with intermittent contact may never become impaired.
const holdElections = 4

// failFast ends the calls with [Call.FailFast] that have waited for an election timeout, if another member is likely to do better.
// A follower that has only just lost contact keeps its calls where their TTL allows: the fault may be the leader's, and the client may
// reopen its stream there.
func (l *Lessor) failFast(now time.Duration) {
	s := l.host.Standing()
	if !s.Impaired && !l.clock.stopped {
		return
	}
	for _, c := range l.calls.order {
		if !c.FailFast || c.finished || now-c.started < l.cfg.Election {
			continue
		}
		e, found := l.get(c.ID)
		canWait := found && e.ttl >= shortLeaseElections*l.cfg.Election && now-c.started < holdElections*l.cfg.Election
		if s.Impaired || s.Leads || !canWait {
			l.calls.finish(c, 0, l.host.Timeout(c.started))
		}
	}
}

func (q *callQueue) failAll(err error) {
	for i := 0; i < len(q.order); i++ { // a callback may add a call
		q.finish(q.order[i], 0, err)
	}
	q.waiting, q.batches, q.order = nil, nil, nil
}

// dropFinished forgets the finished calls, and the messages that have no others. It runs at every tick, so the memory of the queue follows
// the number of open calls and not their rate, also without a leader or behind a call that waits.
func (q *callQueue) dropFinished() {
	finished := func(c *Call) bool { return c.finished }
	q.waiting, q.order = slices.DeleteFunc(q.waiting, finished), slices.DeleteFunc(q.order, finished)
	q.batches = slices.DeleteFunc(q.batches, func(b *batch) bool {
		return !slices.ContainsFunc(b.calls, func(c *Call) bool { return !c.finished })
	})
}
