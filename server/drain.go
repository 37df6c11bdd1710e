package server

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/quorumkv/quorumkv/server/internal/failover"
)

const (
	// idleLimit is how long a stop waits for clients to close their connections, unless it owes them a response. A client that is frozen, or
	// does not read its watch, never closes its connection.
	idleLimit = 300 * time.Millisecond
	// drainPoll is how often a stop looks at the calls that remain.
	drainPoll = 10 * time.Millisecond
)

// acceptedCalls counts the calls that a planned stop finishes: all that are not open-ended.
type acceptedCalls struct {
	requests  atomic.Int64
	transfers atomic.Int64 // snapshots and streamed ranges
}

// countStream counts a stream until the caller invokes done.
func (c *acceptedCalls) countStream(kind failover.Kind) (done func()) {
	counter := &c.transfers
	switch {
	case kind == failover.KeepAlive: // it ends by itself once its renewals are confirmed
		counter = &c.requests
	case kind.OpenEnded():
		return func() {}
	}
	counter.Add(1)
	return func() { counter.Add(-1) }
}

// countHTTP counts the gateway's requests, which last longer than their gRPC calls if the client is slow.
func (c *acceptedCalls) countHTTP(gateway http.Handler) http.Handler {
	openEnded := map[string]bool{}
	for method := range methodRules {
		for _, path := range pathsOf(method) {
			openEnded[path] = failover.KindOf(method, nil).OpenEnded()
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !openEnded[r.URL.Path] {
			c.requests.Add(1)
			defer c.requests.Add(-1)
		}
		gateway.ServeHTTP(w, r)
	})
}

// drain ends the open-ended calls, and returns when the remaining connections may be closed, at the latest when ctx ends. closed is closed
// when the servers have no connection left, apart from WebSockets.
func (a *api) drain(ctx context.Context, closed <-chan struct{}) {
	poll := time.NewTicker(drainPoll)
	defer poll.Stop()
	began := time.Now()
	lastBusy, transferred := began, false
	for {
		// The end of a large response is still in the socket's buffer when its call is over, and closing the connection can discard it.
		transferred = transferred || a.accepted.transfers.Load() > 0 || a.responses.HoldsResponses()
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
		// By now the clients have been told to go away, so they do not open their streams on the same connection again.
		a.gate.Stop()
		busy := a.accepted.requests.Load() > 0
		if busy || transferred {
			lastBusy = time.Now()
		}
		finished := isClosed(closed) && !busy
		hopeless := !a.gate.Condition().Drains && time.Since(began) >= idleLimit
		if finished || hopeless || time.Since(lastBusy) >= idleLimit {
			return
		}
	}
}
