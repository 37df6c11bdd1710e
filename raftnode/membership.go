package raftnode

import (
	"slices"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// membership decides, on the leader, whether and when the cluster's configuration changes. Every node applies the result (reconfigure.go).
//
// # The problem
//
// etcd's raft switches to a new configuration when a node applies the ConfChange, and the commit index is not synced to disk. So a member
// can forget in a crash that a change was committed, and return with the old configuration. If an operator has by then destroyed the removed
// member, the old configuration may never reach a quorum again. Also, a change that leaves too few live voters blocks every later write,
// including the change that would undo it.
//
// # The protocol
//
// A request for a change is proposed and forwarded like any write. The leader moves it from the proposal queue to a queue of its own
// (enqueue), and handles one change at a time (advance, in membership_change.go):
//
//  1. Check. The leader verifies that the change is valid and, unless it adds a member, that the voters before and after it each have a
//     quorum that stores a new entry (membership_checks.go). If the change removes or demotes the leader, the leader transfers leadership
//     and its successor starts over.
//  2. Drain. The leader holds other proposals back until it has applied its whole log. The last check therefore sees exactly the state to
//     which the change will be applied.
//  3. Change. The leader proposes the ConfChange, and a quorum of the old voters commits it.
//  4. Settle. When it has applied the change, the leader proposes a no-op ConfChange, and other proposals resume. A quorum of the new voters
//     commits the no-op. Each of them now has two ConfChanges in its WAL, which proves after any crash that the first one is committed
//     (consensus.Core.Start). The change is then called settled: the client gets its response, a removed member is rejected and exits, and the
//     next change may begin.
//
// # Invariants
//
//   - At most one change is unsettled, and a change concerns one member. Joint consensus is not used.
//   - A change in the log is never rejected when it is applied.
//   - A member joins as a learner. It becomes a voter only after it has caught up and its state hash has matched the majority's.
//   - A new leader settles an unsettled change that it finds in its log, before it starts another one.
//
// # Automatic changes
//
// The leader also requests changes by itself, through the same queue and the same checks: it promotes learners (membership_promote.go),
// demotes a standby that became the second of two voters
// (membership_demote.go), and replaces a dead voter (membership_replace.go).
type membership struct {
	*replica
	host      membershipHost
	live      *liveness
	histories *historyChecker
	peers     knownPeers
	refused   newestIDs
	leases    interface{ Settled() bool } // no change begins before a new leader has collected the lease deadlines

	changes     changeQueue
	delay       changeDelay
	binding     bool                   // a command that binds a data directory is in flight
	automatic   *Proposal              // the automatic change in flight, or nil
	readySince  map[uint64]steady.Time // learners that are ready to vote
	twoVoters   twoVoters
	replacement replacement
}

// membershipHost is what membership needs from the node.
type membershipHost interface {
	phase() phase

	// The proposal queue.
	Propose(*Proposal)
	Cancel(*Proposal)
	enqueue(queued)
	reject(q queued, why error)
	refuse([]apply.RequestID, peerpb.ForwardRefused_Reason)
	isDuplicate(id apply.RequestID, done func(bool))

	// Leadership.
	TransferLeadership(target uint64, done func(error))
	transferring() bool
}

// knownPeers is what the handshakes with peers have shown; see [admission.Door].
type knownPeers interface {
	Level(member uint64) int
	Met(member uint64) (incarnation [16]byte, met bool)
}

// tick runs the timers and requests the automatic changes that are due.
func (m *membership) tick() {
	m.bindDirectories()
	m.trackDelay()
	m.promoteDueLearner()
	m.demoteSecondVoter()
	m.replaceDeadVoter()
}

// steppedDown drops what this node was asked to do as the leader. Forwarded requests go back to their senders. The node's own requests are
// still pending, and are sent to the next leader with all other proposals.
func (m *membership) steppedDown() {
	m.cancelAutomatic()
	for _, r := range m.changes.waiting {
		if r.own == nil {
			m.host.refuse([]apply.RequestID{r.ID}, notLeader)
		}
	}
	m.changes = changeQueue{}
	clear(m.readySince)
}

// configChanged records a change that raft has just applied. c is nil for a no-op. old lists the voters before the change.
func (m *membership) configChanged(c *apply.Change, old apply.Voters) {
	if c == nil {
		return
	}
	if m.cfg.Observe.Changed != nil {
		m.cfg.Observe.Changed(c.Kind, m.leads())
	}
	voters := m.core.Voters()
	if slices.Equal(old, voters) {
		return
	}
	m.twoVoters.votersChanged(c, voters)
	if c.Kind == apply.RemoveMember {
		m.replacement.lastRemoval = m.live.now()
	}
}

// configRestored records that raft has taken its configuration from a snapshot, which may hide any number of changes.
func (m *membership) configRestored() {
	m.twoVoters = twoVoters{}
	m.replacement.lastRemoval = m.live.now()
}

// mayChangeAutomatically reports whether this node leads and no other change is waiting or in progress.
func (m *membership) mayChangeAutomatically() bool {
	return m.leads() && m.automatic == nil && m.host.phase() == running && !m.newLeader() && m.view.Roster.Level > 0 &&
		len(m.changes.waiting) == 0 && m.view.Settled()
}

// changeAutomatically requests a change, and logs the message when the change has settled.
func (m *membership) changeAutomatically(c *apply.Change, message string) {
	m.automatic = &Proposal{Request: m.view.ByMember(c.Request()), Done: func(_ apply.Response, err error) {
		m.automatic = nil
		if err == nil {
			m.logger.Info(message, "member", m.nameOf(c.Member), "member-id", hex(c.Member))
		}
	}}
	m.host.Propose(m.automatic)
}

// cancelAutomatic withdraws the automatic change, unless it is already in the log. It must not be forwarded to the next leader, which may
// reach different peers and decides for itself.
func (m *membership) cancelAutomatic() {
	if m.automatic != nil {
		m.host.Cancel(m.automatic)
	}
}
