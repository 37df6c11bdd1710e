// Package failover sends the clients of an impaired member to other members; see docs/decisions/0021-redirecting-clients.md.
package failover

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/storage/apply"
)

const (
	// retryDelay keeps a client with a short backoff from using up its attempts before its call is accepted.
	retryDelay = 10 * time.Millisecond
	// detectionElections is the number of election timeouts within which a member notices that it is cut off.
	detectionElections = 3
	// resumeElections bounds a watch's move.
	resumeElections = 3
	// MoveElections is the number of election timeouts after the loss of contact within which a member may move watches.
	MoveElections = detectionElections + 1
)

// Redirector decides which calls an impaired member refuses with [apiext.ErrRedirect]. A nil Redirector refuses none.
type Redirector struct {
	election time.Duration
	count    prometheus.Counter
	retries  retries
	next     atomic.Pointer[eviction]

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
	r.mu.Lock()
	defer r.mu.Unlock()
	paused := now.Sub(r.observed) > r.election
	if redirects && !r.redirects {
		if !paused && now.Sub(r.outOfTouch) >= detectionElections*r.election {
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
	evictable, cancel := context.WithCancelCause(ctx)
	return evictable, context.AfterFunc(r.next.Load(), func() {
		if FromGoClient(ctx) {
			cancel(apiext.ErrRedirect)
		}
	})
}

// Evictable reports whether a request waits for a quorum, and is safe to repeat after its handler has begun.
func (r *Redirector) Evictable(method string, request any) bool {
	switch request := request.(type) {
	case *pb.TxnRequest:
		return r != nil && apply.TxnIsReadOnly(request) && needsQuorum(method, request)
	case *pb.RangeRequest, *pb.AuthenticateRequest, *pb.MemberListRequest, *pb.LeaseTimeToLiveRequest:
		return r != nil && needsQuorum(method, request)
	}
	return false
}

// Admit decides on a new call to an impaired member, before its handler runs. The request of a stream is nil. If Admit accepts the call,
// the caller invokes failed if the call fails, so that its next attempt is accepted too.
func (r *Redirector) Admit(ctx context.Context, method string, request any) (failed func(), err error) {
	if !needsQuorum(method, request) {
		return func() {}, nil
	}
	return r.Divert(ctx, method, request)
}

// Divert is like [Redirector.Admit], but also refuses calls that need no quorum.
func (r *Redirector) Divert(ctx context.Context, method string, request any) (failed func(), err error) {
	if r == nil || !FromGoClient(ctx) {
		return func() {}, nil
	}
	id := identify(ctx, method, request)
	switch r.retries.arrive(time.Now(), id, port.VisitorOf(ctx)) {
	case persistent:
		return func() { r.retries.persist(time.Now(), id) }, nil
	case repeated:
		time.Sleep(retryDelay)
	}
	r.count.Inc()
	return nil, apiext.ErrRedirect
}

// FromGoClient recognizes clientv3. An in-process call does not count even with its caller's metadata, because the lock service may already
// have proposed something for that caller.
func FromGoClient(ctx context.Context) bool {
	agent := metadata.ValueFromIncomingContext(ctx, "user-agent")
	return port.VisitorOf(ctx) != nil && len(agent) > 0 && strings.Contains(agent[0], "grpc-go/") &&
		len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)) > 0
}

// RequiresLeader reports whether a call was made with clientv3.WithRequireLeader.
func RequiresLeader(ctx context.Context) bool {
	v := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)
	return len(v) > 0 && v[0] == rpctypes.MetadataHasLeader
}

// needsQuorum reports whether a call would wait, or go stale, on an impaired member. A keep-alive stream is judged by its requests.
func needsQuorum(method string, request any) bool {
	switch r := request.(type) {
	case nil:
		return method == pb.Watch_Watch_FullMethodName
	case *pb.RangeRequest:
		return !r.Serializable
	case *pb.TxnRequest:
		return !apply.TxnIsSerializable(r)
	case *pb.MemberListRequest:
		return r.Linearizable
	}
	switch service, _, _ := strings.Cut(method[1:], "/"); service {
	case "etcdserverpb.KV", "etcdserverpb.Lease", "etcdserverpb.Auth", "etcdserverpb.Cluster", "v3lockpb.Lock", "v3electionpb.Election":
		return true
	}
	return false
}
