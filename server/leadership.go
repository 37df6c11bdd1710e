package server

import (
	"context"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/server/internal/failover"
)

// leadership watches whether this member knows a leader, for two kinds of clients that must not be told at every
// flicker: gRPC health checks, and streams that asked to be cancelled when the leader is gone for good.
//
// One goroutine, Run, observes; it is started and awaited by the server.
type leadership struct {
	node     node
	election time.Duration
	// serving is told when the health of the member changes. Run calls it, and nobody else.
	serving func(bool)
	// redirector gets every observation.
	redirector *failover.Redirector

	mu sync.Mutex
	// streams are those that asked for a leader, with what cancels them.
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
	// streamPatience is how many election timeouts without a leader a stream survives. Reconnecting costs a client
	// much more than waiting does.
	streamPatience = 3
	// electionGrace is for how many election timeouts after the loss of a leader a request that requires one is still accepted.
	// etcd's followers keep a dead leader for up to that long, whereas followers here forget it at once: exactly when its clients
	// reconnect. clientv3 does not retry a watch that is refused with "no leader".
	electionGrace = 2
	// observationsPerElection sets the grain of everything measured in election timeouts.
	observationsPerElection = 10
)

func newLeadership(n node, election time.Duration) *leadership {
	return &leadership{
		node: n, election: election, serving: func(bool) {}, streams: make(map[*leaderStream]struct{}), lastLeader: time.Now(),
	}
}

// Run observes until ctx ends; from then on the member does not count as healthy.
func (l *leadership) Run(ctx context.Context) {
	ticker := time.NewTicker(max(l.election/observationsPerElection, time.Millisecond))
	defer ticker.Stop()
	start := time.Now()
	tenure := tenure{election: l.election}
	serving := false
	defer l.serving(false)
	l.restartGrace() // a member that has just started needs time to find the leader
	for {
		s := l.node.Status()
		l.redirector.Observe(time.Now(), s.Impaired)
		leader := s.Leader != 0
		if leader {
			l.restartGrace()
		}
		now, abandoned := tenure.observe(time.Since(start), leader)
		if now = now && stuck(l.node) == nil; now != serving {
			serving = now
			l.serving(serving)
		}
		if abandoned || s.Impaired && stuck(l.node) != nil {
			l.cancelStreams(!abandoned)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (l *leadership) hasLeader() bool { return l.node.Status().Leader != 0 }

// restartGrace starts the grace period again, and wakes the requests that wait for a leader.
func (l *leadership) restartGrace() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastLeader = time.Now()
	if l.elected != nil {
		close(l.elected)
		l.elected = nil
	}
}

// hadLeaderWithin reports whether this member had a leader, or started, within the given number of election timeouts.
func (l *leadership) hadLeaderWithin(elections time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastLeader) < elections*l.election
}

// await reports whether there is a leader, and waits for one until the grace period ends. It gives up shortly before the deadline of
// ctx, so that the client receives "no leader" instead of its own timeout.
func (l *leadership) await(ctx context.Context) bool {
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
func (l *leadership) graceLeft() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return electionGrace*l.election - time.Since(l.lastLeader)
}

// nextLeader returns a channel that is closed when Run next observes a leader.
func (l *leadership) nextLeader() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.elected == nil {
		l.elected = make(chan struct{})
	}
	return l.elected
}

// attach returns a context for a stream that ends, with "no leader" as its cause, when the leader is gone for good.
// detach must be called when the stream has ended.
func (l *leadership) attach(ctx context.Context, watch bool) (_ context.Context, detach func()) {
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

func (l *leadership) cancelStreams(onlyWatches bool) {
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
	return t.serving, !leader && held >= streamPatience*t.election
}
