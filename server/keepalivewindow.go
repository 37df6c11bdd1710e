package server

import (
	"context"
	"sync"
)

const (
	// streamKeepAlives is how many unconfirmed keep-alives each stream may have, whatever the other streams do.
	streamKeepAlives = 128
	// sharedKeepAlives is how many more all streams of a member may have together. It is half of the default of
	// [raftnode.Config.MaxLeaseCalls], so that a few busy streams wait and do not make the node reject keep-alives.
	sharedKeepAlives = 1 << 15
	// maxUnsentKeepAlives is the number of unsent responses at which a stream is no longer read. Such a stream holds up to 2 MiB of
	// responses, and 512 KiB of unread requests, which take several times that in gRPC.
	maxUnsentKeepAlives = 256
)

// keepAliveSlots is a semaphore for unconfirmed keep-alives. Its capacity takes no memory.
type keepAliveSlots chan struct{}

// keepAlive is one renewal. It is small and does not refer to its stream, because the node may hold it after the stream has ended.
type keepAlive struct {
	id, ttl  int64
	revision int64  // of the store, when the attempt began
	applied  uint64 // this member's applied index, when the attempt began
	err      error
}

// keepAliveWindow is the flow control of one keep-alive stream, and the queue of its results.
//
// A keep-alive holds a slot until it has a result, which takes at most the request timeout. It does not hold the slot until its response is
// sent, so a client that stops reading takes nothing from other streams. Its unsent responses hold back only its own requests.
type keepAliveWindow struct {
	own, shared keepAliveSlots
	// ready is signaled when next has a result, and drained when acquire need not wait for unsent responses. Both have the capacity 1.
	ready, drained chan struct{}

	mu      sync.Mutex
	results []keepAlive // oldest first
}

func newKeepAliveWindow(shared keepAliveSlots) *keepAliveWindow {
	return &keepAliveWindow{
		own: make(keepAliveSlots, streamKeepAlives), shared: shared, ready: make(chan struct{}, 1), drained: make(chan struct{}, 1),
	}
}

// acquire waits until the stream may start another keep-alive, and returns the semaphore in which it has taken a slot. Streams that wait
// for a shared slot take turns. Only one goroutine may call acquire.
func (w *keepAliveWindow) acquire(ctx context.Context) (keepAliveSlots, error) {
	for w.unsent() >= maxUnsentKeepAlives {
		select {
		case <-w.drained:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if slot := w.tryAcquire(); slot != nil {
		return slot, nil
	}
	select {
	case w.own <- struct{}{}:
		return w.own, nil
	case w.shared <- struct{}{}:
		return w.shared, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// tryAcquire takes a free slot, or returns nil.
func (w *keepAliveWindow) tryAcquire() keepAliveSlots {
	for _, slots := range [...]keepAliveSlots{w.own, w.shared} {
		select {
		case slots <- struct{}{}:
			return slots
		default:
		}
	}
	return nil
}

// finish queues the result of a keep-alive, and releases its slot. It does not block, so the node's loop may call it.
func (w *keepAliveWindow) finish(slot keepAliveSlots, result keepAlive) {
	w.mu.Lock()
	defer w.mu.Unlock()
	<-slot
	if w.results = append(w.results, result); len(w.results) == 1 {
		wake(w.ready)
	}
}

// next removes the oldest result. The caller has received from ready.
func (w *keepAliveWindow) next() keepAlive {
	w.mu.Lock()
	defer w.mu.Unlock()
	result := w.results[0]
	if w.results = w.results[1:]; len(w.results) > 0 {
		wake(w.ready)
	} else {
		w.results = nil // an idle stream keeps no memory from its last burst
	}
	if len(w.results) == maxUnsentKeepAlives-1 {
		wake(w.drained)
	}
	return result
}

func (w *keepAliveWindow) unsent() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.results)
}

func wake(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}
