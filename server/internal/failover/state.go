package failover

import "time"

// State says what a member can do for its clients.
type State uint8

const (
	// Starting: the member replays its WAL.
	Starting State = iota
	// CatchingUp: it has no data yet, or only the data from before its start, or the cluster does not know its client URLs.
	CatchingUp
	// Stranded is CatchingUp after [HoldGrace] without a sign of a quorum that serves. No later state leads back to these three.
	Stranded
	// Serving includes a short election.
	Serving
	// NoQuorum: it makes no progress, and can see that no other member does.
	NoQuorum
	// Stalled: it has a leader, but makes no progress, whereas others may.
	Stalled
	// CutOff: it has no leader, whereas others may have one.
	CutOff
	// Isolated is CutOff for a member that does not even reach a quorum. Its clients may reach no other member either.
	Isolated
	// Repairing: it has no data to serve, because it rebuilds its state or installs a snapshot.
	Repairing
	// Stopping: it has closed its client ports in a planned stop, and finishes the calls that it has accepted.
	Stopping
	// Leaving is Stopping for a member that has failed, was removed, or could not serve when it was told to stop.
	Leaving

	stateCount
)

// beforeCatchUp reports whether the member has never served since its start.
func (s State) beforeCatchUp() bool { return s <= Stranded }

// Leader says for how long a member has been without a leader. Only calls that require a leader depend on it.
type Leader uint8

const (
	// LeaderKnown: the member has a leader.
	LeaderKnown Leader = iota
	// LeaderElecting: it lost its leader, or started, less than [ElectionGrace] ago.
	LeaderElecting
	// LeaderOverdue: less than [StreamGrace] ago.
	LeaderOverdue
	// LeaderLost: earlier.
	LeaderLost
)

// These periods are in election timeouts.
const (
	// ElectionGrace is for how long after the loss of a leader a call that requires one is still accepted. etcd's followers keep a dead
	// leader for up to that long, whereas followers here forget it at once: exactly when its clients reconnect. clientv3 does not retry a
	// watch that is refused with "no leader".
	ElectionGrace = 2
	// StreamGrace is for how long an open stream that requires a leader survives without one. Reconnecting costs more than waiting.
	StreamGrace = 3
	// HoldGrace is for how long a member that has replayed its WAL holds handshakes without a sign of a quorum. Its clients may have no
	// other member then, and operators need its snapshot.
	HoldGrace = 3
)

// Facts are what a member knows about itself at one moment.
type Facts struct {
	Replayed  bool // the start has applied what the WAL records as committed, or cannot do so
	HasData   bool // the member has a view to read from
	CaughtUp  bool // since its start it has applied a read index and published its client URLs, or it is configured to serve without that
	HasLeader bool
	Follows   bool // its leader is another member
	Impaired  bool // see raftnode.Status
	Redirects bool // see raftnode.Status
	Isolated  bool // it neither follows a leader nor reaches a quorum
	Stopping  bool // it has closed its client ports
	Failed    bool // the reason of its stop is a failure or its removal
	// Stuck says why writes have made no progress for a request timeout. It is nil otherwise.
	Stuck error
	// MissesEvents is set if the member is stuck in storing or applying committed entries.
	MissesEvents bool
}

// quorumElsewhere reports whether other members seem to serve: this member follows one, or reaches a quorum that is not known to lack a leader.
func (f Facts) quorumElsewhere() bool { return f.Follows || f.Redirects && !f.Isolated }

func (f Facts) state(holdExpired bool) State {
	serves := f.Replayed && f.CaughtUp && f.HasData && !f.Redirects
	switch {
	case f.Stopping && serves && !f.Failed:
		return Stopping
	case f.Stopping:
		return Leaving
	case !f.Replayed:
		return Starting
	case !f.CaughtUp && holdExpired:
		return Stranded
	case !f.CaughtUp:
		return CatchingUp
	case !f.HasData:
		return Repairing
	case f.Redirects && f.HasLeader:
		return Stalled
	case f.Redirects && f.Isolated:
		return Isolated
	case f.Redirects:
		return CutOff
	case f.Impaired:
		return NoQuorum
	}
	return Serving
}

// Condition is the output of a [Machine]. Its methods in table.go make the decisions.
type Condition struct {
	State  State
	Leader Leader
	// SteadyLeader follows the presence of a leader with a delay of one election timeout, so that health checks do not flap. Only the
	// first leader counts at once.
	SteadyLeader bool
	// Stuck is [Facts.Stuck].
	Stuck error
	// Drains is set while a stop should wait for the accepted calls: it is planned, and the member may still have a quorum.
	Drains bool

	staleWatches bool // the member has a fault that keeps events from its watches
}

// Machine remembers for how long the facts have held. It is a value, and its times may count from any origin.
type Machine struct {
	election time.Duration

	leader, redirects, noQuorum period
	steadyLeader                bool
	hadLeader                   bool
}

// period is a fact with the time of its last change.
type period struct {
	observed, holds bool
	since           time.Duration
}

// observe returns for how long the fact has had its value.
func (p *period) observe(now time.Duration, holds bool) time.Duration {
	if !p.observed || holds != p.holds {
		*p = period{true, holds, now}
	}
	return now - p.since
}

// NewMachine returns the machine of a member that has just started.
func NewMachine(electionTimeout time.Duration) Machine { return Machine{election: electionTimeout} }

// Next returns the machine after an observation, and the member's condition.
func (m Machine) Next(now time.Duration, f Facts) (Machine, Condition) {
	leaderFor, redirectsFor := m.leader.observe(now, f.HasLeader), m.redirects.observe(now, f.Redirects)
	if firstLeader := f.HasLeader && !m.hadLeader; firstLeader || leaderFor >= m.election {
		m.steadyLeader = f.HasLeader
	}
	m.hadLeader = m.hadLeader || f.HasLeader

	// After a pause or a partition, a member looks stuck until the leader has heard from it. It has redirected throughout a partition.
	justRejoined := f.HasLeader && leaderFor < StreamGrace*m.election && leaderFor < redirectsFor
	faultConfirmed := f.Redirects && redirectsFor >= m.election && !justRejoined
	noQuorum := f.Replayed && !f.quorumElsewhere()
	noQuorumFor := m.noQuorum.observe(now, noQuorum)
	state := f.state(noQuorum && noQuorumFor >= HoldGrace*m.election)
	c := Condition{State: state, SteadyLeader: m.steadyLeader, Stuck: f.Stuck, staleWatches: faultConfirmed && f.MissesEvents}
	switch {
	case f.HasLeader:
		c.Leader = LeaderKnown
	case leaderFor < ElectionGrace*m.election:
		c.Leader = LeaderElecting
	case leaderFor < StreamGrace*m.election:
		c.Leader = LeaderOverdue
	default:
		c.Leader = LeaderLost
	}
	quorumLost := f.Isolated || c.Leader >= LeaderOverdue
	c.Drains = f.Stopping && !f.Failed && !quorumLost
	return m, c
}
