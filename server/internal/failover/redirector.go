package failover

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/internal/timeouts"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/port"
)

const (
	// retryDelay keeps a client with a short backoff from using up its attempts before its call is accepted.
	retryDelay = 10 * time.Millisecond
	// resumeElections bounds a watch's move.
	resumeElections = 3
	// MoveElections is the number of election timeouts after the loss of contact within which a member may move watches.
	MoveElections = timeouts.DetectionElections + 1
)

// Redirector carries out redirects with [apiext.ErrRedirect]. It is nil if clients are not redirected.
type Redirector struct {
	election   time.Duration
	count      prometheus.Counter
	retries    retries
	reopenings reopenings
	next       atomic.Pointer[eviction]

	mu         sync.Mutex
	redirects  bool
	observed   time.Time // the last call of Observe
	outOfTouch time.Time // when the member was last impaired, paused or not running, and may have missed a compaction
	movesUntil time.Time
	resumedBy  time.Time // when the watches that have moved will have resumed
	announced  int64     // the highest revision at which a member has been about to compact
}

// eviction is a context that ends when the member begins to redirect.
type eviction struct {
	context.Context
	begin context.CancelFunc
}

func newEviction() *eviction {
	ctx, cancel := context.WithCancel(context.Background())
	return &eviction{ctx, cancel}
}

// NewRedirector returns a Redirector that counts its refusals.
func NewRedirector(electionTimeout time.Duration, count prometheus.Counter) *Redirector {
	r := &Redirector{election: electionTimeout, count: count}
	r.next.Store(newEviction())
	return r
}

// Observe takes the member's state, several times per election timeout. It evicts the running calls once for each fault.
func (r *Redirector) Observe(now time.Time, impaired, redirects bool) {
	if r == nil {
		return
	}
	r.retries.expire(now)
	r.reopenings.forget(now.Add(-reopenTime - reopenMemory*r.election))
	r.mu.Lock()
	defer r.mu.Unlock()
	paused := now.Sub(r.observed) > r.election
	if redirects && !r.redirects {
		if !paused && now.Sub(r.outOfTouch) >= timeouts.DetectionElections*r.election {
			r.movesUntil = now.Add(r.election)
		}
		r.next.Swap(newEviction()).begin()
	}
	if impaired || paused {
		r.outOfTouch = now
	}
	r.observed, r.redirects = now, redirects
}

// Compacting records that a member is about to propose a compaction. It returns when the watches that are moving have had time to resume.
func (r *Redirector) Compacting(ctx context.Context, revision int64) {
	if r == nil {
		return
	}
	r.mu.Lock()
	r.announced = max(r.announced, revision)
	ctx, cancel := context.WithDeadline(ctx, r.resumedBy)
	r.mu.Unlock()
	defer cancel()
	<-ctx.Done()
}

// CompactedElsewhere returns an upper bound of the other members' compact revision, given this member's. The bound is known only just
// after an eviction, while a member that could not announce its compaction to this one still holds it back. Later announcements wait
// for the caller's watches.
func (r *Redirector) CompactedElsewhere(now time.Time, own int64) (revision int64, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known = now.Before(r.movesUntil); known {
		r.resumedBy = now.Add(resumeElections * r.election)
	}
	return max(own, r.announced), known
}

// HasOtherEndpoint reports whether the caller has taken a redirected call to another member. It waits for that while watches may move.
func (r *Redirector) HasOtherEndpoint(ctx context.Context) bool {
	r.mu.Lock()
	until := r.movesUntil
	r.mu.Unlock()
	for ; time.Now().Before(until) && ctx.Err() == nil; time.Sleep(r.election / 20) {
		if r.retries.hasLeft(port.VisitorOf(ctx)) {
			return true
		}
	}
	return false
}

// Evicted returns a channel that is closed when a running call should end with [apiext.ErrRedirect]. It is nil if the client would not retry.
func (r *Redirector) Evicted(ctx context.Context) <-chan struct{} {
	if r == nil || !FromGoClient(ctx) {
		return nil
	}
	return r.next.Load().Done()
}

// UntilEvicted returns a context that an eviction cancels with the cause [apiext.ErrRedirect], until stop is called.
func (r *Redirector) UntilEvicted(ctx context.Context) (_ context.Context, stop func() bool) {
	if r == nil {
		return ctx, func() bool { return false }
	}
	evictable, cancel := context.WithCancelCause(ctx)
	return evictable, context.AfterFunc(r.next.Load(), func() {
		if FromGoClient(ctx) {
			cancel(apiext.ErrRedirect)
		}
	})
}

// StreamFailed records that a stream has ended with an error, at its start or later.
func (r *Redirector) StreamFailed(ctx context.Context, call Call) {
	isKeepAliveLoop := call.Kind == KeepAlive && call.RequiresLeader && FromGoClient(ctx)
	if r != nil && isKeepAliveLoop && ctx.Err() == nil {
		r.reopenings.fail(time.Now(), port.VisitorOf(ctx))
	}
}

// returningCall is a call that has kept coming back after redirects.
type returningCall struct {
	first time.Time // its first attempt
	// readmit makes the call's next attempt pass without a redirect.
	readmit func()
}

// divert refuses a call, unless it keeps returning.
func (r *Redirector) divert(ctx context.Context, method string, request any) (returningCall, error) {
	id, from := identify(ctx, method, request), port.VisitorOf(ctx)
	mayWait := request != nil && !r.retries.lastCameFrom(id, from) // a watch has little time to move, and a call waits only once
	switch r.retries.arrive(time.Now(), id, from) {
	case persistent:
		first := r.retries.firstAttempt(time.Now(), id)
		return returningCall{first, func() { r.retries.persist(first, time.Now(), id) }}, nil
	case repeated:
		time.Sleep(retryDelay)
	}
	if mayWait && r.reopenings.await(ctx, from) {
		r.retries.arrive(time.Now(), id, from) // the record of the first arrival may have expired
	}
	r.count.Inc()
	return returningCall{}, apiext.ErrRedirect
}
