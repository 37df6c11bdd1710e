// Package consensus owns raft's RawNode and the durable Raft log.
//
// With asynchronous storage writes, a member has two logs. raft's log is volatile, and changes as soon as a message arrives. The durable
// log follows after the WAL sync, and until then may hold entries that raft has replaced. An index from one log therefore means nothing in
// the other. This package keeps them apart with two rules:
//
//   - A caller cannot look up a durable entry by its index alone (facts.go). It names the entry's term too, or stays within the committed
//     prefix, or reads the log of a leader. A write in progress may then hide an entry, but cannot substitute another.
//   - A message that relies on the disk is handed out only by [Core.Stored], after its write and all earlier ones (writes.go).
//
// The package does no I/O, and all methods run on the node's loop.
package consensus

import (
	"slices"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/raftnode/internal/raftmsg"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// Core is one member's Raft state. The caller loads the zero value from the member's files, and then starts it.
type Core struct {
	id  uint64
	raw *raft.RawNode // nil before Start
	log durableLog

	queue   []*Batch // not durable yet, oldest first
	writing bool     // NextBatch has handed out queue[0]

	campaigned uint64 // the last term for which this process has made its candidacy durable
	led        uint64 // the last term that this process has led, as of the last Ready
}

// Load replaces the log. If base has no configuration, the current one stays.
func (c *Core) Load(base wal.Snapshot, entries []*raftpb.Entry) {
	c.loading().reset(base)
	c.log.append(entries)
}

// LoadHardState sets the saved term and vote, and the commit index that the WAL has recorded.
func (c *Core) LoadHardState(hard wal.HardState, commit uint64) {
	l := c.loading()
	l.term, l.vote, l.commit = hard.Term, hard.Vote, commit
}

// LoadConfig sets the configuration of a state that has applied index.
func (c *Core) LoadConfig(index uint64, conf *raftpb.ConfState) { c.loading().reconfigure(index, conf) }

// CommitIfSoleVoter commits the loaded log if id is the only voter and no membership change follows. No other member can then lead, so no
// entry can be replaced. raft would wait for an entry of the next term, which a full disk cannot store.
func (c *Core) CommitIfSoleVoter(id uint64) {
	l := c.loading()
	changes := func(e *raftpb.Entry) bool { return e.GetIndex() > l.confAt && e.GetType() != raftpb.EntryNormal }
	if slices.Equal(l.conf.GetVoters(), []uint64{id}) && !slices.ContainsFunc(l.entries, changes) {
		l.commit = l.last()
	}
}

func (c *Core) loading() *durableLog {
	invariant.Check(!c.Running(), "the log is loaded while raft runs")
	return &c.log
}

// Start starts raft after the last applied entry. cfg has the ID, the timeouts and the limits; Start sets the options that select the protocol.
func (c *Core) Start(applied EntryID, cfg raft.Config, logger hclog.Logger) {
	invariant.Check(c.Has(applied), "the log lacks the applied entry %d of term %d", applied.Index, applied.Term)
	cfg.Applied = applied.Index
	l := c.loading()
	hint := max(l.commit, l.settledBefore())
	l.commit = min(max(hint, cfg.Applied), l.last()) // applied entries are committed, even if the hint is older

	cfg.Storage, cfg.Logger = l, raftLogger{logger}
	cfg.AsyncStorageWrites = true
	cfg.CheckQuorum = true
	cfg.PreVote = true
	cfg.ReadOnlyOption = raft.ReadOnlySafe
	cfg.DisableProposalForwarding = true
	cfg.StepDownOnRemoval = true
	raw, err := raft.NewRawNode(&cfg)
	invariant.Check(err == nil, "raft refuses its configuration: %v", err)
	c.id, c.raw = cfg.ID, raw
}

// Running reports whether raft has started. It does not run while the log or the state is being restored from a peer.
func (c *Core) Running() bool { return c.raw != nil }

// Status is raft's volatile state. It may be ahead of the last Ready, and a crash may undo it.
type Status struct {
	Role                          raft.StateType
	Leader, Term, Commit, Applied uint64
}

// Status returns raft's current state.
func (c *Core) Status() Status {
	s := c.raw.BasicStatus()
	return Status{Role: s.RaftState, Leader: s.Lead, Term: s.GetTerm(), Commit: s.GetCommit(), Applied: s.Applied}
}

// Match returns, on a leader, the last index that a member is known to have stored.
func (c *Core) Match(member uint64) (match uint64) {
	c.raw.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id == member {
			match = pr.Match
		}
	})
	return match
}

// Commit advances the commit index to an entry that the caller knows to be committed, and reports whether it has passed that to raft. raft
// then takes from for the leader; see [raftmsg.Commit].
func (c *Core) Commit(from uint64, id EntryID) bool {
	s := c.Status()
	if s.Role == raft.StateLeader || id.Index <= s.Commit || !c.Has(id) {
		return false
	}
	_ = c.raw.Step(raftmsg.Commit(from, c.id, s.Term, id.Index, id.Term))
	return true
}

// ApplyConfChange switches to the configuration that results from the change at index.
func (c *Core) ApplyConfChange(index uint64, change *raftpb.ConfChange) {
	c.log.reconfigure(index, c.raw.ApplyConfChange(change))
}

// The remaining methods delegate to [raft.RawNode]. Campaign and ForgetLeader return no error, because only proposals can fail.

func (c *Core) Step(m *raftpb.Message) error { return c.raw.Step(m) }
func (c *Core) Tick()                        { c.raw.Tick() }
func (c *Core) Campaign()                    { _ = c.raw.Campaign() }
func (c *Core) ForgetLeader()                { _ = c.raw.ForgetLeader() }
func (c *Core) TransferLeader(to uint64)     { c.raw.TransferLeader(to) }
func (c *Core) Propose(data []byte) error    { return c.raw.Propose(data) }
func (c *Core) ProposeConfChange(change *raftpb.ConfChange) error {
	return c.raw.ProposeConfChange(change)
}
func (c *Core) ReadIndex(context []byte)                        { c.raw.ReadIndex(context) }
func (c *Core) ReportUnreachable(id uint64)                     { c.raw.ReportUnreachable(id) }
func (c *Core) ReportSnapshot(id uint64, s raft.SnapshotStatus) { c.raw.ReportSnapshot(id, s) }
func (c *Core) HasReady() bool                                  { return c.raw.HasReady() }

func (c *Core) WithProgress(visit func(uint64, raft.ProgressType, tracker.Progress)) {
	c.raw.WithProgress(visit)
}
