package server

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/quorumkv/quorumkv/server/internal/failover"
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

// begin counts a call. The caller subtracts it from the result.
func (c *acceptedCalls) begin(count *callCount) *atomic.Int64 {
	counter := &count.early
	if c.stopping.Load() {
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
	openEnded := map[string]bool{}
	for method := range methodRules {
		for _, path := range pathsOf(method) {
			openEnded[path] = failover.KindOf(method, nil).OpenEnded()
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !openEnded[r.URL.Path] {
			defer c.begin(&c.gateway).Add(-1)
		}
		gateway.ServeHTTP(w, r)
	})
}

func (a *api) sendsLargeResponses() bool {
	return a.accepted.transfers.Load() > 0 || a.responses.HoldsResponses()
}

// awaitSlowCalls returns when the calls from before the stop have finished and no large response is being sent, but in time to leave
// readerLimit of ctx. It does not wait on a member that cannot serve. It reports whether it has seen a large response.
func (a *api) awaitSlowCalls(ctx context.Context) (transferred bool) {
	a.accepted.stopping.Store(true)
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-readerLimit))
		defer cancel()
	}
	poll := time.Tick(drainPoll)
	for {
		sending, condition := a.sendsLargeResponses(), a.gate.Condition()
		transferred = transferred || sending
		waits := sending || a.accepted.requests.early.Load()+a.accepted.gateway.early.Load() > 0
		if !waits || !condition.Drains || condition.State != failover.Serving {
			return transferred
		}
		select {
		case <-poll:
		case <-ctx.Done():
			return transferred
		}
	}
}

// drain ends the open-ended calls, and returns when the remaining connections may be closed, at the latest when ctx ends. closed is closed
// when the servers have no connection left, apart from WebSockets. transferred is the result of awaitSlowCalls.
func (a *api) drain(ctx context.Context, closed <-chan struct{}, transferred bool) {
	poll := time.NewTicker(drainPoll)
	defer poll.Stop()
	began := time.Now()
	lastBusy := began
	for {
		// The end of a large response is still in the socket's buffer when its call is over, and closing the connection can discard it.
		transferred = transferred || a.sendsLargeResponses()
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
		// By now the clients have been told to go away, so they do not open their streams on the same connection again.
		a.gate.Stop()
		busy, reading := a.accepted.requests.any(), transferred || a.accepted.gateway.any()
		if busy || reading && time.Since(began) <= readerLimit-idleLimit {
			lastBusy = time.Now()
		}
		finished := isClosed(closed) && !busy && !a.accepted.gateway.any()
		hopeless := !a.gate.Condition().Drains && time.Since(began) >= idleLimit
		if finished || hopeless || time.Since(lastBusy) >= idleLimit {
			return
		}
	}
}
