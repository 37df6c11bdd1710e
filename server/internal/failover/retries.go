package failover

import (
	"context"
	"hash/maphash"
	"maps"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/server/port"
)

const (
	// persistence is for how long a call has to keep returning before it is accepted: about ten of clientv3's 100 attempts.
	persistence = 300 * time.Millisecond
	// minAttempts is how often it has to return in that time. The keep-alive loop logs in twice a second, with equal requests that have
	// no deadline, and a few of these must not look like one call.
	minAttempts = 6
	// retryGap is the longest time between two attempts of one call. A slower client needs a minute to use up its attempts.
	retryGap = 600 * time.Millisecond
	// deadlineGrain absorbs the network's jitter in the deadlines of a call's attempts. It is well below persistence, so that a series of
	// equal calls with the same timeout does not look like one call.
	deadlineGrain = 100 * time.Millisecond
	// maxCalls bounds the memory. Further calls are accepted.
	maxCalls = 1 << 16
)

// retries recognizes a call that keeps returning, because its client has no other endpoint, or none that serves. Such a call must wait for
// the member instead of using up its attempts. The zero value is ready for use.
type retries struct {
	mu    sync.Mutex
	calls map[callID]attempts
	left  map[*port.Visitor]bool // connections whose redirected calls do not return, as of the last expire
}

// callID is what the attempts of one call have in common. A collision only makes a call wait.
type callID struct {
	// connection tells apart the equal calls of different clients if no deadline does. A new connection does not count, because a proxy
	// may open one for each attempt.
	connection *port.Visitor
	method     string
	request    uint64
	deadline   int64
}

type attempts struct {
	first, last time.Time
	count       int
	from        *port.Visitor // of the last attempt
}

// arrival classifies an attempt.
type arrival int

const (
	initial arrival = iota
	repeated
	persistent
)

var seed = maphash.MakeSeed()

func identify(ctx context.Context, method string, request any) callID {
	id := callID{method: method}
	if m, ok := request.(proto.Message); ok {
		encoded, _ := proto.Marshal(m) // it has just been decoded
		id.request = maphash.Bytes(seed, encoded)
	}
	if deadline, ok := ctx.Deadline(); ok {
		id.deadline = deadline.Truncate(deadlineGrain).UnixMilli()
	} else if v := port.VisitorOf(ctx); v != nil && v.Age() > retryGap {
		id.connection = v
	}
	return id
}

func (r *retries) arrive(now time.Time, id callID, from *port.Visitor) arrival {
	r.mu.Lock()
	defer r.mu.Unlock()
	a, known := r.calls[id]
	switch {
	case !known && len(r.calls) >= maxCalls:
		return persistent
	case !known:
		r.store(id, attempts{now, now, 1, from})
		return initial
	case now.Sub(a.first) >= persistence && a.count >= minAttempts:
		return persistent // the record expires, so that equal calls without a deadline are redirected again
	}
	r.store(id, attempts{a.first, now, a.count + 1, from})
	return repeated
}

// lastCameFrom reports whether a call's last attempt used a connection. Equal calls of different clients can have one ID.
func (r *retries) lastCameFrom(id callID, from *port.Visitor) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	a, known := r.calls[id]
	return known && a.from == from
}

// firstAttempt returns when a persistent call first arrived.
func (r *retries) firstAttempt(now time.Time, id callID) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a, known := r.calls[id]; known {
		return a.first
	}
	return now.Add(-persistence)
}

// persist makes the next attempt of a persistent call persistent too.
func (r *retries) persist(first, now time.Time, id callID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.store(id, attempts{first, now, minAttempts, nil})
}

func (r *retries) store(id callID, a attempts) {
	if r.calls == nil {
		r.calls = map[callID]attempts{}
	}
	r.calls[id] = a
}

func (r *retries) expire(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.calls, func(_ callID, a attempts) bool { return now.Sub(a.last) > retryGap })
	if len(r.calls) == 0 {
		r.calls, r.left = nil, nil
		return
	}
	r.left = map[*port.Visitor]bool{}
	for id, a := range r.calls {
		if _, decided := r.left[a.from]; a.count >= minAttempts {
			r.left[a.from] = false
		} else if !decided && now.Sub(a.last) >= persistence && now.UnixMilli() < id.deadline {
			r.left[a.from] = true
		}
	}
}

func (r *retries) hasLeft(from *port.Visitor) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.left[from]
}
