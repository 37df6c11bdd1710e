package server

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/v3electionpb"
	"github.com/quorumkv/quorumkv/server/v3lockpb"
)

// A planned stop has two steps, because a client without another endpoint cannot renew its leases while the ports are closed. The member
// first waits for its slow calls with open ports (awaitSlowCalls). It then closes them, and finishes the remaining calls (drain).
const (
	// idleLimit is how long a stop waits for clients to close their connections, unless it owes them a response. A client that is frozen, or
	// does not read its watch, never closes its connection.
	idleLimit = 300 * time.Millisecond
	// readerLimit is how long slow readers can keep a member with closed ports from exiting.
	readerLimit = time.Second
	// drainPoll is how often a stop looks at the calls that remain.
	drainPoll = 10 * time.Millisecond
)

// acceptedCalls counts the calls that a planned stop finishes: all that are not open-ended.
type acceptedCalls struct {
	stopping  atomic.Bool
	requests  callCount
	gateway   callCount    // HTTP requests, which last longer than their gRPC calls if the client is slow
	transfers atomic.Int64 // snapshots and streamed ranges
}

// callCount separates the calls that began before a stop from the later ones, which never run out on a busy member.
type callCount struct{ early, late atomic.Int64 }

func (c *callCount) any() bool { return c.early.Load()+c.late.Load() > 0 }

// begin counts a call of a method. The caller subtracts it from the result.
func (c *acceptedCalls) begin(count *callCount, method string) *atomic.Int64 {
	counter := &count.early
	waitsForLock := method == v3lockpb.Lock_Lock_FullMethodName || method == v3electionpb.Election_Campaign_FullMethodName
	if waitsForLock || c.stopping.Load() { // such a wait ends with its watch, once the ports are closed
		counter = &count.late
	}
	counter.Add(1)
	return counter
}

// countStream counts a stream until the caller invokes done.
func (c *acceptedCalls) countStream(kind failover.Kind) (done func()) {
	counter := &c.transfers
	switch {
	case kind == failover.KeepAlive: // it ends by itself once the ports are closed and its renewals are confirmed
		counter = &c.requests.late
	case kind.OpenEnded():
		return func() {}
	}
	counter.Add(1)
	return func() { counter.Add(-1) }
}

// countHTTP counts the gateway's requests.
func (c *acceptedCalls) countHTTP(gateway http.Handler) http.Handler {
	methods := map[string]string{} // by path
	for method := range methodRules {
		for _, path := range pathsOf(method) {
			methods[path] = method
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if method := methods[r.URL.Path]; !failover.KindOf(method, nil).OpenEnded() {
			defer c.begin(&c.gateway, method).Add(-1)
		}
		gateway.ServeHTTP(w, r)
	})
}

// clientStop is one stop of the client ports.
type clientStop struct {
	*api
	began time.Time
	// transferred is set once a large response has been under way. Its end is still in the socket's buffer when its call is over, and closing
	// the connection can discard it.
	transferred bool
}

func (a *api) beginStop() *clientStop {
	a.accepted.stopping.Store(true)
	return &clientStop{api: a, began: time.Now()}
}

// observeTransfers reports whether a large response is being sent.
func (s *clientStop) observeTransfers() bool {
	sending := s.accepted.transfers.Load() > 0 || s.responses.HoldsResponses()
	s.transferred = s.transferred || sending
	return sending
}

// awaitSlowCalls returns when the calls from before the stop have finished and no large response is being sent, but in time to leave
// readerLimit of ctx. It does not wait on a member that cannot serve.
func (s *clientStop) awaitSlowCalls(ctx context.Context) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-readerLimit))
		defer cancel()
	}
	poll := time.Tick(drainPoll)
	for {
		sending, earlyCalls := s.observeTransfers(), s.accepted.requests.early.Load()+s.accepted.gateway.early.Load()
		if waits := sending || earlyCalls > 0; !waits || !s.gate.ServesUntilStop() {
			return
		}
		select {
		case <-poll:
		case <-ctx.Done():
			return
		}
	}
}

// drain ends the open-ended calls, and returns when the remaining connections may be closed, at the latest when ctx ends. closed is closed
// when the servers have no connection left, apart from WebSockets.
func (s *clientStop) drain(ctx context.Context, closed <-chan struct{}) {
	poll, shut := time.Tick(drainPoll), time.Now()
	lastBusy := shut
	for {
		s.observeTransfers()
		select {
		case <-poll:
		case <-ctx.Done():
			return
		}
		// By now the clients have been told to go away, so they do not open their streams on the same connection again.
		s.gate.Stop()
		busy, inGateway := s.accepted.requests.any(), s.accepted.gateway.any()
		reading := (s.transferred || inGateway) && time.Since(shut) <= readerLimit-idleLimit
		if busy || reading {
			lastBusy = time.Now()
		}
		finished := isClosed(closed) && !busy && !inGateway
		hopeless := !s.gate.Condition().Drains && time.Since(s.began) >= idleLimit
		if finished || hopeless || time.Since(lastBusy) >= idleLimit {
			return
		}
	}
}
