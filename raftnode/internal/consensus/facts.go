package consensus

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/raftmsg"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// EntryID identifies an entry. By Raft's Log Matching property, it also identifies all earlier entries.
type EntryID struct{ Index, Term uint64 }

// Voters returns the voters of raft's configuration.
func (c *Core) Voters() apply.Voters { return c.log.conf.GetVoters() }

// Learners returns the learners of raft's configuration.
func (c *Core) Learners() []uint64 { return c.log.conf.GetLearners() }

// ConfigIndex returns the index up to which raft's configuration has all changes.
func (c *Core) ConfigIndex() uint64 { return c.log.confAt }

// DurableTerm returns the term in which the member would restart.
func (c *Core) DurableTerm() uint64 { return c.log.term }

// Base returns the last entry that was compacted or is covered by a snapshot.
func (c *Core) Base() EntryID { return c.log.idAt(c.log.baseIndex) }

// LastDurable returns the end of the durable log. raft may have replaced that entry.
func (c *Core) LastDurable() EntryID { return c.log.idAt(c.log.last()) }

// LastIndex returns the end of raft's log as of the last Ready, whether or not it is durable.
func (c *Core) LastIndex() uint64 {
	for _, b := range slices.Backward(c.queue) {
		if len(b.Entries) > 0 {
			return b.Entries[len(b.Entries)-1].GetIndex()
		}
		if b.Reset != nil {
			return b.Reset.Index
		}
	}
	return c.log.last()
}

// Bytes returns the memory that the durable log takes.
func (c *Core) Bytes() uint64 { return c.Size(0, c.log.last()) }

// Size returns the memory that the durable entries in (after, upTo] take.
func (c *Core) Size(after, upTo uint64) uint64 {
	return c.log.offsetAfter(max(after, upTo)) - c.log.offsetAfter(after)
}

// UncommittedBytes returns the size of a leader's uncommitted entries, including those that are not durable yet.
func (c *Core) UncommittedBytes() uint64 {
	commit := c.Status().Commit
	size := c.Size(commit, c.log.last())
	for _, b := range c.queue {
		for _, e := range b.Entries {
			if e.GetIndex() > commit {
				size += uint64(len(e.GetData()))
			}
		}
	}
	return size
}

// Has reports whether an entry is in the durable log, or is its base. Only the committed prefix is certain to stay there.
func (c *Core) Has(id EntryID) bool {
	term, err := c.log.Term(id.Index)
	return err == nil && term == id.Term
}

// Entries returns the entries in (after, last], as far as they fit into maxBytes. ok is false unless the durable log has all of them.
func (c *Core) Entries(after uint64, last EntryID, maxBytes uint64) (entries []*raftpb.Entry, ok bool) {
	if after >= last.Index {
		return nil, true
	}
	if !c.Has(last) {
		return nil, false
	}
	entries, err := c.log.Entries(after+1, last.Index+1, maxBytes)
	return entries, err == nil
}

// Committed returns the end of the committed prefix of the durable log. It can be far behind Status.Commit.
func (c *Core) Committed() EntryID { return c.CommittedUpTo(c.log.last()) }

// CommittedUpTo is like Committed, but returns no entry after limit. It returns the zero value if the entry was compacted.
func (c *Core) CommittedUpTo(limit uint64) EntryID {
	index := min(c.log.commit, c.log.last(), limit)
	if index < c.log.baseIndex {
		return EntryID{}
	}
	return c.log.idAt(index)
}

// CommittedEntry returns an entry of the committed prefix, or nil.
func (c *Core) CommittedEntry(index uint64) *raftpb.Entry {
	if index > c.Committed().Index {
		return nil
	}
	return entryAt(c.log.entries, index)
}

// LeaderTerm returns the term that this member leads, or 0. A candidate requests votes only when its whole log is durable, and a leader
// only appends. So a leader's term is durable, and its durable log is a prefix of raft's log.
func (c *Core) LeaderTerm() uint64 {
	if c.led != 0 {
		if s := c.Status(); s.Role == raft.StateLeader && s.Term == c.led {
			return c.led
		}
	}
	return 0
}

// LeaderEntry returns an entry of a leader's log, which need not be committed or durable. It returns nil on any other member.
func (c *Core) LeaderEntry(index uint64) *raftpb.Entry {
	if c.LeaderTerm() == 0 {
		return nil
	}
	for _, b := range c.queue {
		if e := entryAt(b.Entries, index); e != nil {
			return e
		}
	}
	return entryAt(c.log.entries, index)
}

// LeaderAck returns the message with which a follower may commit the leader's durable entries up to limit. It returns nil unless the last
// of these has the leader's term, and the two members are a quorum.
func (c *Core) LeaderAck(follower, limit uint64) *raftpb.Message {
	id := EntryID{Index: min(limit, c.log.last()), Term: c.LeaderTerm()}
	if id.Term == 0 || !c.Has(id) || !c.QuorumWith(follower) {
		return nil
	}
	return raftmsg.LeaderAck(c.id, follower, id.Term, id.Index)
}

// QuorumWith reports whether this member and one peer are a quorum.
func (c *Core) QuorumWith(peer uint64) bool {
	return c.Voters().Elect(func(id uint64) bool { return id == c.id || id == peer })
}

// Image returns the durable log without the entries up to applied, for a rewrite of the WAL.
func (c *Core) Image(applied uint64) (wal.Snapshot, []*raftpb.Entry) {
	l := &c.log
	base := l.idAt(max(l.baseIndex, applied))
	return wal.Snapshot{Index: base.Index, Term: base.Term, ConfState: l.conf}, l.entries[base.Index-l.baseIndex:]
}

func entryAt(entries []*raftpb.Entry, index uint64) *raftpb.Entry {
	if len(entries) == 0 || index < entries[0].GetIndex() || index > entries[len(entries)-1].GetIndex() {
		return nil
	}
	return entries[index-entries[0].GetIndex()]
}
