package server

import (
	"context"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/timing"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// readPatience is how long a linearizable read waits without a look at its context. A wait for one channel is much cheaper than a select,
// and nearly all reads are answered sooner.
const readPatience = 100 * time.Millisecond

// readNode is the node's side of a linearizable read. Its methods run on the loop.
type readNode interface {
	ReadIndex(*raftnode.Read)
	CancelRead(*raftnode.Read)
}

// sharedReads joins the linearizable reads that arrive between two turns of the loop into one, which the node answers once.
//
// A caller joins a read only before the node gets it. So the node asks its quorum after each of the calls began.
type sharedReads struct {
	node    readNode
	post    func(func())
	stopped <-chan struct{}
	timing  nodeTiming
	// crowd tells the loop how many clients wait: it sees one function for many of them.
	crowd   func(clients int)
	waiting int // callers of the reads that the node has; only the loop uses it

	mu   sync.Mutex
	next *sharedRead // what callers may still join; may be nil
}

type sharedRead struct {
	callers int // that have not left; under sharedReads.mu
	// woken is closed after answered, or when readPatience is over.
	woken, answered chan struct{}
	patience        *time.Timer
	result[*apply.View]
	request raftnode.Read
}

// read returns a view that holds every write acknowledged before the call. It notices the end of ctx up to readPatience late.
func (s *sharedReads) read(ctx context.Context) (*apply.View, error) {
	r := s.join()
	<-r.woken
	select {
	case <-r.answered:
		return s.resultOf(ctx, r)
	default:
	}
	select {
	case <-r.answered:
		return s.resultOf(ctx, r)
	case <-ctx.Done():
		s.leave(r)
		s.timing.lapCanceled(timing.Of(ctx), r.request.Timing)
		return nil, ctx.Err()
	case <-s.stopped:
		return nil, raftnode.ErrStopped
	}
}

// resultOf returns the result of an answered read to one of its callers.
func (s *sharedReads) resultOf(ctx context.Context, r *sharedRead) (*apply.View, error) {
	s.timing.lap(timing.Of(ctx), r.request.Timing())
	return r.value, r.err
}

func (s *sharedReads) join() *sharedRead {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		r := &sharedRead{woken: make(chan struct{}), answered: make(chan struct{})}
		r.patience = time.AfterFunc(readPatience, func() { close(r.woken) })
		s.next = r
		s.post(func() { s.ask(r) })
	}
	s.next.callers++
	return s.next
}

// ask gives r to the node. It runs on the loop.
func (s *sharedReads) ask(r *sharedRead) {
	s.mu.Lock()
	s.shut(r)
	callers := r.callers
	s.mu.Unlock()

	s.waiting += callers
	s.crowd(s.waiting)
	r.request = raftnode.Read{Callers: callers, Done: func(v *apply.View, err error) {
		s.waiting -= callers
		r.value, r.err = v, err
		close(r.answered)
		if r.patience.Stop() {
			close(r.woken)
		}
	}}
	s.node.ReadIndex(&r.request)
}

// leave withdraws r when its last caller has gone.
func (s *sharedReads) leave(r *sharedRead) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.callers--; r.callers == 0 {
		s.shut(r)
		s.post(func() { s.node.CancelRead(&r.request) })
	}
}

// shut lets nobody else join r. The caller holds mu.
func (s *sharedReads) shut(r *sharedRead) {
	if s.next == r {
		s.next = nil
	}
}
