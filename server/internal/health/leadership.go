package health

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	grpchealth "google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Leadership tracks whether this member has a leader. It hides short elections from gRPC health checks, and from the requests and
// streams that require a leader.
type Leadership struct {
	node     rpc.Node
	election time.Duration
	// serving is called by Run when the result of gRPC health checks changes.
	serving func(bool)
	// redirector gets every observation.
	redirector *failover.Redirector

	mu sync.Mutex
	// streams are the open streams that require a leader.
	streams map[*leaderStream]struct{}
	// lastLeader is when Run last observed a leader, or when the member started if there has been none.
	lastLeader time.Time
	// elected is closed when Run next observes a leader. It is nil while no request waits for that.
	elected chan struct{}
}

// leaderStream is one stream that lives only as long as there is a leader.
type leaderStream struct {
	cancel context.CancelCauseFunc
	watch  bool // it also ends on a member that has a leader, but is stuck behind the others
}

const (
	// StreamGrace is how many election timeouts without a leader a stream survives. Reconnecting costs a client
	// much more than waiting does.
	StreamGrace = 3
	// ElectionGrace is for how many election timeouts after the loss of a leader a request that requires one is still accepted.
	// etcd's followers keep a dead leader for up to that long, whereas followers here forget it at once: exactly when its clients
	// reconnect. clientv3 does not retry a watch that is refused with "no leader".
	ElectionGrace = 2
	// observationsPerElection sets the grain of everything measured in election timeouts.
	observationsPerElection = 10
)

// NewLeadership returns a tracker that the caller has to Run. The redirector may be nil.
func NewLeadership(n rpc.Node, election time.Duration, redirector *failover.Redirector) *Leadership {
	return &Leadership{
		node: n, election: election, redirector: redirector, serving: func(bool) {},
		streams: make(map[*leaderStream]struct{}), lastLeader: time.Now(),
	}
}

// Run observes until ctx ends; from then on the member does not count as healthy.
func (l *Leadership) Run(ctx context.Context) {
	ticker := time.NewTicker(max(l.election/observationsPerElection, time.Millisecond))
	defer ticker.Stop()
	start := time.Now()
	tenure := tenure{election: l.election}
	serving, redirecting := false, 0
	defer l.serving(false)
	l.restartGrace() // a member that has just started needs time to find the leader
	for {
		s := l.node.Status()
		l.redirector.Observe(time.Now(), s.Impaired, s.Redirects)
		leader := s.Leader != 0
		if leader {
			l.restartGrace()
		}
		now, abandoned := tenure.observe(time.Since(start), leader)
		if now = now && Stuck(l.node) == nil; now != serving {
			serving = now
			l.serving(serving)
		}
		if redirecting++; !s.Redirects {
			redirecting = 0
		}
		// With these obstacles, the member still delivers every committed event.
		current := s.Obstacle == peerpb.Obstacle_NOT_FORWARDING || s.Obstacle == peerpb.Obstacle_NOT_COMMITTING
		// After a pause or a partition, a member looks stuck until the leader has heard from it.
		if abandoned || redirecting > observationsPerElection && Stuck(l.node) != nil && !current {
			l.cancelStreams(!abandoned)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (l *Leadership) hasLeader() bool { return l.node.Status().Leader != 0 }

// restartGrace starts the grace period again, and wakes the requests that wait for a leader.
func (l *Leadership) restartGrace() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastLeader = time.Now()
	if l.elected != nil {
		close(l.elected)
		l.elected = nil
	}
}

// HadLeaderWithin reports whether this member had a leader, or started, within the given number of election timeouts.
func (l *Leadership) HadLeaderWithin(elections time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastLeader) < elections*l.election
}

// Await reports whether there is a leader, and waits for one until the grace period ends. It gives up shortly before the deadline of
// ctx, so that the client receives "no leader" instead of its own timeout.
func (l *Leadership) Await(ctx context.Context) bool {
	if l.hasLeader() {
		return true
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/10*9)
		defer cancel()
	}
	for left := l.graceLeft(); left > 0 && ctx.Err() == nil; left = l.graceLeft() { // Run may restart the grace period meanwhile
		select {
		case <-l.nextLeader():
		case <-time.After(left):
		case <-ctx.Done():
		}
		if l.hasLeader() {
			return true
		}
	}
	return false
}

// graceLeft returns the time until the grace period ends.
func (l *Leadership) graceLeft() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return ElectionGrace*l.election - time.Since(l.lastLeader)
}

// Awaited reports whether a request has begun to wait for a leader since Run last observed one.
func (l *Leadership) Awaited() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.elected != nil
}

// nextLeader returns a channel that is closed when Run next observes a leader.
func (l *Leadership) nextLeader() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.elected == nil {
		l.elected = make(chan struct{})
	}
	return l.elected
}

// Attach returns a context for a stream that ends, with "no leader" as its cause, after StreamGrace without a leader.
// detach must be called when the stream has ended.
func (l *Leadership) Attach(ctx context.Context, watch bool) (_ context.Context, detach func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	s := &leaderStream{cancel, watch}
	l.mu.Lock()
	l.streams[s] = struct{}{}
	l.mu.Unlock()
	return ctx, func() {
		l.mu.Lock()
		delete(l.streams, s)
		l.mu.Unlock()
		cancel(nil)
	}
}

func (l *Leadership) cancelStreams(onlyWatches bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for s := range l.streams {
		if s.watch || !onlyWatches {
			s.cancel(rpctypes.ErrGRPCNoLeader)
		}
	}
}

// tenure turns observations of a leader into decisions. It has no clock of its own.
type tenure struct {
	election time.Duration

	observed bool
	leader   bool          // at the last observation
	since    time.Duration // when leader last changed
	serving  bool
	served   bool // serving was true before
}

// observe takes one observation. serving follows the leader with a delay of one election timeout either way, so that a
// leader who comes and goes does not flap health checks; only the very first leader counts at once. abandoned is true
// as long as there has been no leader for so long that streams must go elsewhere.
func (t *tenure) observe(now time.Duration, leader bool) (serving, abandoned bool) {
	if !t.observed || leader != t.leader {
		t.observed, t.leader, t.since = true, leader, now
	}
	held := now - t.since
	if held >= t.election || leader && !t.served {
		t.serving = leader
		t.served = t.served || leader
	}
	return t.serving, !leader && held >= StreamGrace*t.election
}

// RegisterService adds grpc.health.v1 to s, for the member as a whole (service "") and for each service that s already has. All of them
// are serving while there is a leader and writes make progress. Call it before Run.
func (l *Leadership) RegisterService(s *grpc.Server) {
	services := append(slices.Collect(maps.Keys(s.GetServiceInfo())), "")
	h := grpchealth.NewServer()
	l.serving = func(serving bool) {
		state := healthpb.HealthCheckResponse_NOT_SERVING
		if serving {
			state = healthpb.HealthCheckResponse_SERVING
		}
		for _, name := range services {
			h.SetServingStatus(name, state)
		}
	}
	l.serving(false)
	healthpb.RegisterHealthServer(s, h)
}
