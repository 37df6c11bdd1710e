package raftnode

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// Proposal is a client's write on its way through this node. Done runs exactly once, on the loop, and is then set to nil.
type Proposal struct {
	// Request is an encoded etcdserverpb.InternalRaftRequest, or what [apply.View.Compress] has made of one. It must not change any more;
	// the node lets go of it at the end.
	Request []byte
	Done    func(apply.Response, error)

	id       apply.RequestID
	started  time.Duration
	deadline time.Duration
	sent     bool // proposed here or forwarded: from now on only the log knows the outcome
	again    bool // it was sent before, and may be in a log
	finished bool
	timeline *timeline // nil until the node has accepted it
	timing   Timing
}

// Timing says where the time of the write went. It is zero until Done is called, and for a write that the node has rejected at once.
func (p *Proposal) Timing() Timing { return p.timing }

// pendingTable maps request ids of this boot to the clients that wait for them. All have the same timeout, so the order
// of arrival is the order of deadlines.
type pendingTable struct {
	byCounter map[uint64]*Proposal
	order     []*Proposal // oldest first; finished ones are dropped from the front, and elsewhere at the next tick
	bytes     int         // of the requests that wait, before compression
}

func (t *pendingTable) add(p *Proposal) {
	if t.byCounter == nil {
		t.byCounter = map[uint64]*Proposal{}
	}
	t.byCounter[p.id.Counter] = p
	t.order = append(t.order, p)
	t.bytes += apply.ExpandedSize(p.Request)
}

func (t *pendingTable) len() int { return len(t.byCounter) }

// finish answers the request with that counter, if it still waits.
func (t *pendingTable) finish(counter uint64, r apply.Response, err error) {
	p := t.byCounter[counter]
	if p == nil {
		return
	}
	delete(t.byCounter, counter)
	p.finished = true
	t.bytes -= apply.ExpandedSize(p.Request)
	p.Request = nil // p may stay in order until the next tick
	if p.timeline != nil {
		p.timing = p.timeline.ofWrite(p.started)
	}
	done := p.Done
	p.Done = nil
	done(r, err)
	t.trim()
}

// refuse fails a proposal that will not be proposed. If it was sent before, an earlier copy may be in a log, so its outcome is unknown.
func (t *pendingTable) refuse(p *Proposal, why error) {
	if p.again {
		why = ErrTimeoutLeaderLost
	}
	t.finish(p.id.Counter, apply.Response{}, why)
}

// expire answers everything whose deadline has passed, and forgets the finished requests behind one that waits.
func (t *pendingTable) expire(now time.Duration, why func(started time.Duration) error) {
	for t.trim(); len(t.order) > 0 && t.order[0].deadline <= now; {
		t.finish(t.order[0].id.Counter, apply.Response{}, why(t.order[0].started))
	}
	t.order = slices.DeleteFunc(t.order, func(p *Proposal) bool { return p.finished })
}

func (t *pendingTable) failAll(err error) {
	for t.trim(); len(t.order) > 0; {
		t.finish(t.order[0].id.Counter, apply.Response{}, err)
	}
}

// trim forgets finished requests at the front.
func (t *pendingTable) trim() {
	i := 0
	for i < len(t.order) && t.order[i].finished {
		t.order[i] = nil
		i++
	}
	t.order = t.order[i:]
}

// dropFirst removes the head of a queue. Reslicing alone would keep it reachable through the array, even when the queue is empty.
func dropFirst[T any](queue []T) []T {
	clear(queue[:1])
	return queue[1:]
}
