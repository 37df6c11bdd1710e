package failover

import (
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
)

// Action is what a member does with a call.
type Action uint8

const (
	// Serve passes the call to its handler, which may still wait for a quorum, or fail. A probe goes on to its own checks.
	Serve Action = iota
	// Wait holds the call until the action changes. As with etcd, only the client limits the wait.
	Wait
	// Redirect sends etcd's Go client to its next endpoint.
	Redirect
	// End fails the call or the probe.
	End
)

// rule is a cell of the table.
type rule struct {
	redirects bool   // a call that can be redirected is
	inspected bool   // a call with [Call.Inspects] follows redirectOrServe instead
	otherwise Action // for all other calls
}

var (
	wait              = rule{otherwise: Wait}
	end               = rule{otherwise: End}
	redirectOrServe   = rule{redirects: true, otherwise: Serve}
	redirectOrWait    = rule{redirects: true, otherwise: Wait}
	redirectOrInspect = rule{redirects: true, inspected: true, otherwise: Wait}
)

// row has the rules of one state. A kind that it omits is served.
type row [kindCount]rule

// impaired is the row of a member whose clients are better off elsewhere. It serves stale reads, as etcd does.
var impaired = row{
	Write: redirectOrServe, Read: redirectOrServe, Login: redirectOrServe, Watch: redirectOrServe,
	BalancerProbe: end,
}

// behind returns the row of a member that has replayed its WAL and is not ready. Operators can inspect and repair it. It is alive even without
// data, because a restart would begin the transfer of its snapshot again.
func behind(handshake Action) row {
	return row{
		Handshake: {otherwise: handshake},
		Write:     redirectOrInspect, Read: redirectOrInspect, Login: redirectOrInspect, LocalRead: redirectOrInspect,
		Watch: redirectOrWait, KeepAlive: redirectOrWait,
		ReadProbe: end, BalancerProbe: end, WriteProbe: end, ReadyNotice: wait,
	}
}

// table maps a state and a kind of call to its rule.
//
// etcd completes no handshake until it is ready, so gRPC clients of every language use the other members, and programs such as Patroni never
// see old data. The other rules of the first three states are for the calls that arrive nevertheless: through the gateway or a proxy, or on a
// connection that was marked, or accepted while the member was stranded.
var table = [stateCount]row{
	Starting: {
		Handshake: wait, Maintenance: wait,
		Write: redirectOrWait, Read: redirectOrWait, Login: redirectOrWait, LocalRead: redirectOrWait,
		Watch: redirectOrWait, KeepAlive: redirectOrWait,
		LiveProbe: end, ReadProbe: end, BalancerProbe: end, WriteProbe: end, ReadyNotice: wait,
	},
	CatchingUp: behind(Wait),
	Stranded:   behind(Serve),
	Serving:    {},
	NoQuorum:   {},
	Stalled:    impaired,
	CutOff:     impaired,
	Isolated:   impaired,
	Repairing: {
		Write: redirectOrServe, Read: redirectOrServe, Login: redirectOrServe, Watch: redirectOrServe,
		ReadProbe: end, BalancerProbe: end, ReadyNotice: wait,
	},
	// New calls were on their way when the stop began, or are made by accepted calls. A proxy that saw a failing probe would cut them off.
	Stopping: {
		Watch: end, Subscription: end,
		WriteProbe: end, ReadyNotice: end,
	},
	Leaving: {
		Write: redirectOrServe, Read: redirectOrServe, Login: redirectOrServe,
		LocalRead: end, Watch: end, Subscription: end,
		ReadProbe: end, BalancerProbe: end, WriteProbe: end, ReadyNotice: end,
	},
}

// Decide returns the action for a new call, or for one that waits. The error is the status of a call that ends.
func (c Condition) Decide(call Call) (Action, error) {
	r := table[c.State][call.Kind]
	if r.inspected && call.Inspects {
		r = redirectOrServe
	}
	redirects := r.redirects && call.Redirectable
	forLeader := c.leaderAction(call)
	// etcd responds with "no leader", and clients depend on that. But etcd accepts no call before it has caught up, and the error of a login
	// would fail a stream that is bound for another member.
	noLeaderFirst := forLeader != Serve && !c.State.beforeCatchUp() && call.Kind != Login
	switch {
	case r.otherwise == End:
		return End, c.State.reason()
	case redirects && !call.Returned && !noLeaderFirst:
		return Redirect, nil
	case redirects && r.otherwise == Wait:
		return Wait, nil // as on etcd, even if the call requires a leader; the gate lets its client try the other endpoints again
	case forLeader == End:
		return End, c.noLeader(call.Kind)
	case forLeader == Wait:
		return Wait, nil
	}
	return r.otherwise, nil
}

// leaderAction applies a call's demand for a leader.
func (c Condition) leaderAction(call Call) Action {
	mayHaveMoved := call.Kind == Watch && c.State != Serving // such a watch lasts as long as one that has stayed
	switch {
	case !call.RequiresLeader || c.Leader == LeaderKnown:
		return Serve
	case c.Leader == LeaderElecting && !call.Stream:
		return Wait
	case c.Leader == LeaderElecting, c.Leader == LeaderOverdue && mayHaveMoved:
		return Serve
	}
	return End
}

// Ends returns the status with which an open stream ends, or nil if the stream continues. A keep-alive stream ends itself
// at a stop, after its pending renewals; see [Gate.Stopped].
func (c Condition) Ends(call Call) error {
	if table[c.State][call.Kind].otherwise == End {
		return c.State.reason()
	}
	outdated := call.Kind == Watch && c.staleWatches
	if call.RequiresLeader && (c.Leader == LeaderLost || outdated) {
		return rpctypes.ErrGRPCNoLeader
	}
	return nil
}

// noLeader returns the status of a call that ends for lack of a leader. On "no leader", clientv3 gives up the leases that require one. After
// a timeout it reconnects and keeps them, and a member that has never served must not cost it any.
func (c Condition) noLeader(kind Kind) error {
	if kind == KeepAlive && c.State.beforeCatchUp() {
		return rpctypes.ErrGRPCTimeoutDueToLeaderFail
	}
	return rpctypes.ErrGRPCNoLeader
}

// RenewalError returns the status of a keep-alive stream whose renewal has failed for lack of a leader.
func (c Condition) RenewalError() error {
	if c.Leader != LeaderLost {
		return rpctypes.ErrGRPCTimeoutDueToLeaderFail
	}
	return rpctypes.ErrGRPCNoLeader
}

// Move says whether a watch stream should move to another member, provided that it can resume there exactly.
type Move uint8

const (
	// Stays: the stream remains on this member.
	Stays Move = iota
	// Moves: the stream ends with a redirect.
	Moves
	// MovesIfOtherEndpoint: it moves if its client is known to use another member too.
	MovesIfOtherEndpoint
)

// MoveOf weighs the risk that a move lasts as long as the fault, so that a compaction overtakes it. With a token, the client has to log in
// first, which this member cannot serve. Only a stream that requires a leader takes any risk, because it would soon end here.
func (c Condition) MoveOf(requiresLeader, hasToken bool) Move {
	switch {
	case requiresLeader && hasToken:
		return MovesIfOtherEndpoint
	case requiresLeader:
		return Moves
	case hasToken, c.State == Isolated:
		return Stays
	}
	return Moves
}

// The reasons why probes fail.
var (
	// ErrCatchingUp lasts from the start to the first catch-up.
	ErrCatchingUp = errors.New("this member " + apiext.NotCaughtUp)
	errNoData     = errors.New("this member is starting or restoring its data")
	errImpaired   = errors.New("this member is not making progress, and others may be")
)

// Probe returns why a probe fails, or nil.
func (c Condition) Probe(kind Kind) error {
	if table[c.State][kind].otherwise == End {
		return c.State.reason()
	}
	if kind == WriteProbe {
		return c.Stuck
	}
	return nil
}

func (s State) reason() error {
	switch s {
	case Starting, Repairing:
		return errNoData
	case CatchingUp, Stranded:
		return ErrCatchingUp
	case Stopping, Leaving:
		return rpc.ErrStopping
	}
	return errImpaired
}
