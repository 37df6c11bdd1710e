package failover

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/internal/timing"
)

// observationsPerElection sets the resolution of everything that is measured in election timeouts.
const observationsPerElection = 10

// retryShare spaces the redirects of a call that waits for a member's first catch-up: each comes after this fraction of the call's age.
// clientv3's 100 attempts then last for hours.
const retryShare = 8

// Member is what a [Gate] observes.
type Member interface {
	// Facts is called for every call, so it must be cheap on a member that serves. It leaves [Facts.Failed] to the gate.
	Facts(stopping bool) Facts
	// Milestones returns channels that are closed when [Facts.Replayed] and [Facts.CaughtUp] become true.
	Milestones() (replayed, caughtUp <-chan struct{})
}

// Gate connects a [Machine] to the clock and to a member's calls.
type Gate struct {
	member     Member
	election   time.Duration
	redirector *Redirector
	start      time.Time
	last       atomic.Pointer[observation]

	stopping, failed atomic.Bool
	stopped          chan struct{}

	mu      sync.Mutex
	streams map[Call]*streamGroup
	hold    context.Context // ends when handshakes are served
	release context.CancelFunc
}

// observation is the machine as Run has left it.
type observation struct {
	machine    Machine
	superseded chan struct{} // closed by the next observation
}

// streamGroup is a context that ends all open streams with the same Call.
type streamGroup struct {
	context.Context
	end context.CancelCauseFunc
}

// NewGate returns a gate that the caller has to Run. The redirector is nil if clients are not redirected.
func NewGate(m Member, electionTimeout time.Duration, redirector *Redirector) *Gate {
	g := &Gate{member: m, election: electionTimeout, redirector: redirector, start: time.Now(), streams: map[Call]*streamGroup{}}
	g.stopped = make(chan struct{})
	g.hold, g.release = context.WithCancel(context.Background())
	g.last.Store(&observation{NewMachine(electionTimeout), make(chan struct{})})
	return g
}

// Run observes the member until ctx ends.
func (g *Gate) Run(ctx context.Context) {
	ticker := time.NewTicker(max(g.election/observationsPerElection, time.Millisecond))
	defer ticker.Stop()
	replayed, caughtUp := g.member.Milestones()
	for {
		g.observe()
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-replayed:
			replayed = nil
		case <-caughtUp:
			caughtUp = nil
		}
	}
}

func (g *Gate) observe() {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, facts, last := time.Now(), g.facts(), g.last.Load()
	machine, condition := last.machine.Next(now.Sub(g.start), facts)
	g.last.Store(&observation{machine, make(chan struct{})})
	g.redirector.Observe(now, facts.Impaired, facts.Redirects)
	close(last.superseded)
	if table[condition.State][Handshake].otherwise != Wait {
		g.release()
	} else if g.hold.Err() != nil { // a stranded member has found its quorum
		g.hold, g.release = context.WithCancel(context.Background())
	}
	for call, group := range g.streams {
		if err := condition.Ends(call); err != nil {
			group.end(err)
			delete(g.streams, call)
		}
	}
}

// HandshakeHold returns a context that ends when a connection that arrives now may complete its HTTP/2 handshake.
func (g *Gate) HandshakeHold() context.Context {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.hold
}

func (g *Gate) facts() Facts {
	f := g.member.Facts(g.stopping.Load())
	f.Failed = g.failed.Load()
	return f
}

// Fail records that the member has failed or was removed, so that its stop waits for no call.
func (g *Gate) Fail() { g.failed.Store(true) }

// Stop records that the client ports are closed, and ends the open-ended calls. Further calls do nothing.
func (g *Gate) Stop() {
	if !g.stopping.Swap(true) {
		close(g.stopped)
		g.observe()
	}
}

// ServesUntilStop reports whether a member that is about to stop can still serve, so that its clients gain if its ports stay open.
func (g *Gate) ServesUntilStop() bool {
	facts := g.member.Facts(true)
	facts.Failed = g.failed.Load()
	_, c := g.last.Load().machine.Next(time.Since(g.start), facts)
	return c.State == Stopping && c.Drains
}

// Stopped returns a channel that Stop closes.
func (g *Gate) Stopped() <-chan struct{} { return g.stopped }

// Condition returns the member's condition from its present facts.
func (g *Gate) Condition() Condition {
	_, c := g.last.Load().machine.Next(time.Since(g.start), g.facts())
	return c
}

// Observed returns a channel that is closed by the next observation. Get it before the condition, so that no change is missed.
func (g *Gate) Observed() <-chan struct{} { return g.last.Load().superseded }

// Admit returns when a call may be served, or with the status that redirects or ends it. It must precede the handler, because the client
// repeats even a write after a redirect. The request of a stream is nil. If an admitted call fails, the caller invokes failed, so that the
// call's next attempt is admitted too.
func (g *Gate) Admit(ctx context.Context, call Call, method string, request any) (failed func(), err error) {
	failed = func() {}
	var limits waitLimits
	var returned returningCall
	for {
		observed, condition := g.Observed(), g.Condition()
		if table[condition.State][call.Kind].redirects {
			call.Redirectable = g.redirectable(ctx, method)
		}
		action, err := condition.Decide(call)
		switch action {
		case Serve:
			return failed, nil
		case End:
			failed()
			return nil, err
		case Redirect:
			if returned, err = g.redirector.divert(ctx, method, request); err != nil {
				return nil, err
			}
			call.Returned = true
			// The streams of one client look alike, and clientv3 does not repeat a failed login, so the next such call may be another.
			if !call.Stream && call.Kind != Login {
				failed = returned.readmit
			}
			// All members may have been starting when the client tried them, and this member may be the one that never catches up.
			if condition.State.beforeCatchUp() {
				limits.retry = time.After(max(g.election, time.Since(returned.first)/retryShare))
			}
		case Wait:
			err := limits.await(ctx, observed, condition.leaderAction(call) == Wait)
			if errors.Is(err, apiext.ErrRedirect) && !call.Stream {
				failed = returned.readmit // clientv3 repeats even a login after a redirect
			}
			if err != nil {
				failed()
				return nil, err
			}
		}
	}
}

// redirectable reports whether a call's client would repeat it elsewhere. clientv3 does not repeat a RangeStream.
func (g *Gate) redirectable(ctx context.Context, method string) bool {
	return g.redirector != nil && method != pb.KV_RangeStream_FullMethodName && FromGoClient(ctx)
}

// waitLimits are the timers of one call that waits.
type waitLimits struct {
	retry    <-chan time.Time // the client should try its other endpoints again
	noLeader <-chan time.Time // shortly before the deadline, so that the client receives "no leader" instead of its own timeout
}

// await holds a call until the next observation.
func (w *waitLimits) await(ctx context.Context, observed <-chan struct{}, forLeader bool) error {
	defer func() { timing.Of(ctx).Lap(timing.Quorum, time.Now()) }()
	if deadline, ok := ctx.Deadline(); !ok || !forLeader {
		w.noLeader = nil
	} else if w.noLeader == nil {
		w.noLeader = time.After(time.Until(deadline) / 10 * 9)
	}
	select {
	case <-observed:
		return nil
	case <-w.retry:
		return apiext.ErrRedirect
	case <-w.noLeader:
		return rpctypes.ErrGRPCNoLeader
	case <-ctx.Done():
		return rpc.ToStatus(ctx.Err())
	}
}

// AwaitLeader reports whether the member has a leader. It waits as long as a call that requires one.
func (g *Gate) AwaitLeader(ctx context.Context) bool {
	_, err := g.Admit(ctx, Call{Kind: Other, RequiresLeader: true}, "", nil)
	return err == nil
}

// AwaitReady returns nil when the member may announce that it has started.
func (g *Gate) AwaitReady(ctx context.Context) error {
	_, err := g.Admit(ctx, Call{Kind: ReadyNotice}, "", nil)
	return err
}

// Attach returns a context for an open stream, which is canceled with the status from [Condition.Ends] as its cause. The caller invokes
// detach when the stream's handler has returned. detach returns that status, or nil if the gate has not ended the stream.
func (g *Gate) Attach(ctx context.Context, call Call) (_ context.Context, detach func() error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	group := g.streams[call]
	if group == nil {
		group = new(streamGroup)
		group.Context, group.end = context.WithCancelCause(context.Background())
		g.streams[call] = group
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(group, func() { cancel(context.Cause(group)) })
	return ctx, func() error {
		defer cancel(nil)
		if stop() {
			return nil
		}
		return context.Cause(group)
	}
}
