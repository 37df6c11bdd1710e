package consensus

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// Ready is the part of raft's output that does not wait for the disk.
type Ready struct {
	Reads    []raft.ReadState
	Messages []*raftpb.Message // for peers
	Appended []*raftpb.Entry   // were queued for the disk
	Restored bool              // raft has accepted a snapshot, and has switched to its configuration
	Apply    *raftpb.Message   // a MsgStorageApply, or nil
}

// Batch is one write to the disk: several MsgStorageAppend messages, merged. The term and the vote must become durable first.
type Batch struct {
	Term, Vote uint64        // 0, 0: unchanged
	Reset      *wal.Snapshot // the log restarts after this entry
	Entries    []*raftpb.Entry
	Commit     uint64

	waiting []*raftpb.Message
}

// Ready takes raft's output. It queues the writes, together with the messages that rely on them, for NextBatch.
func (c *Core) Ready() Ready {
	rd := c.raw.Ready()
	if rd.SoftState != nil && rd.RaftState == raft.StateLeader {
		c.led = c.Status().Term
		invariant.Check(c.led == c.campaigned, "member leads term %d before that term and its log are durable", c.led)
	}
	out := Ready{Reads: rd.ReadStates, Messages: rd.Messages[:0]}
	var requests []*raftpb.Message
	for _, m := range rd.Messages {
		switch {
		case m.GetType() == raftpb.MsgVote:
			// raft would send it at once, and can win without its own vote. After a crash, the member could then lead the same term
			// again, or use the votes for a shorter log. The MsgStorageAppend with the new term follows in the same Ready.
			requests = append(requests, m)
		case m.GetTo() == raft.LocalAppendThread:
			b := c.batchFor(m.GetSnapshot())
			b.add(m)
			b.waiting = append(b.waiting, requests...)
			out.Appended, out.Restored = m.GetEntries(), b.Reset != nil
		case m.GetTo() == raft.LocalApplyThread:
			// raft applies only durable entries, so they need not wait for the batch that carries the commit index.
			c.log.commit = max(c.log.commit, m.Entries[len(m.Entries)-1].GetIndex())
			out.Apply = m
		default:
			out.Messages = append(out.Messages, m)
		}
	}
	return out
}

// batchFor returns the batch for raft's next write. A snapshot gets a batch of its own.
func (c *Core) batchFor(s *raftpb.Snapshot) *Batch {
	switch last := len(c.queue) - 1; {
	case !raft.IsEmptySnap(s):
		meta := s.GetMetadata()
		c.log.reconfigure(meta.GetIndex(), meta.GetConfState()) // as raft has, before the snapshot is installed
		c.queue = append(c.queue, &Batch{Reset: &wal.Snapshot{Index: meta.GetIndex(), Term: meta.GetTerm(), ConfState: meta.GetConfState()}})
	case last < 0, last == 0 && c.writing, c.queue[last].Reset != nil:
		c.queue = append(c.queue, &Batch{})
	}
	return c.queue[len(c.queue)-1]
}

// add merges a MsgStorageAppend. Entries from index i on replace everything from i on.
func (b *Batch) add(m *raftpb.Message) {
	if es := m.GetEntries(); len(es) > 0 && len(b.Entries) > 0 {
		at, first := es[0].GetIndex(), b.Entries[0].GetIndex()
		invariant.Check(at <= first+uint64(len(b.Entries)), "gap in appends: %d entries from %d, then %d", len(b.Entries), first, at)
		b.Entries = b.Entries[:max(at, first)-first]
	}
	b.Entries = append(b.Entries, m.GetEntries()...)
	if m.Term != nil {
		b.Term, b.Vote, b.Commit = m.GetTerm(), m.GetVote(), m.GetCommit()
	}
	b.waiting = append(b.waiting, m.GetResponses()...)
}

// NextBatch returns the oldest queued batch, or nil. The caller passes it to Stored before it takes the next one. If mustWrite is false, at
// most the commit index has moved. raft does not need that to be durable, so the next write carries it as a hint.
func (c *Core) NextBatch() (b *Batch, mustWrite bool) {
	invariant.Check(!c.writing, "a batch is taken before the previous one is stored")
	if len(c.queue) == 0 {
		return nil, false
	}
	b, c.writing = c.queue[0], true
	b.Commit = max(b.Commit, c.log.commit)
	return b, b.Reset != nil || len(b.Entries) > 0 || Newer(b.Term, b.Vote, c.log.term, c.log.vote)
}

// Votes returns a batch with the newest term and vote and the queued votes for other members, or nil if no such vote waits. It may be
// written and stored ahead of the queue, which lets a member with a full disk vote. That is safe:
//
//   - A vote needs its term and itself to be durable, and the member to keep all committed entries that it has acknowledged. raft has
//     compared the candidate's log with its own, which has all of these. A pre-vote promises nothing.
//   - All other messages keep their place. An acknowledgement covers every earlier write, and so does this member's own candidacy.
//   - The queued batches then have an older hard state than the saved one, which is ignored.
func (c *Core) Votes() *Batch {
	votes := &Batch{}
	for _, b := range c.queue {
		if b.Term != 0 {
			votes.Term, votes.Vote = b.Term, b.Vote
		}
		for _, m := range b.waiting {
			vote := m.GetType() == raftpb.MsgVoteResp || m.GetType() == raftpb.MsgPreVoteResp
			if vote && m.GetTo() != c.id {
				votes.waiting = append(votes.waiting, m)
			}
		}
	}
	if len(votes.waiting) == 0 {
		return nil
	}
	return votes
}

// Stored records that a batch is durable, and returns the messages that have waited for it. The caller delivers them in order. Some are for
// this member's own Step.
func (c *Core) Stored(b *Batch) []*raftpb.Message {
	if c.writing && b == c.queue[0] {
		c.queue, c.writing = slices.Delete(c.queue, 0, 1), false
	} else {
		invariant.Check(!c.Running() || b.Reset == nil && len(b.Entries) == 0, "a write to the log overtakes the queue")
		for _, overtaken := range c.queue {
			overtaken.waiting = slices.DeleteFunc(overtaken.waiting, func(m *raftpb.Message) bool { return slices.Contains(b.waiting, m) })
		}
	}
	c.log.store(b)
	for _, m := range b.waiting {
		if m.GetType() == raftpb.MsgVoteResp && m.GetTo() == c.id {
			c.campaigned = m.GetTerm()
		}
	}
	return b.waiting
}

// WritesEntries reports whether a batch with entries is being written.
func (c *Core) WritesEntries() bool { return c.writing && len(c.queue[0].Entries) > 0 }

// SavesVote reports whether a vote for another member waits for the disk.
func (c *Core) SavesVote() bool {
	return slices.ContainsFunc(c.queue, func(b *Batch) bool {
		return slices.ContainsFunc(b.waiting, func(m *raftpb.Message) bool {
			return m.GetType() == raftpb.MsgVoteResp && !m.GetReject() && m.GetTo() != c.id
		})
	})
}

// AwaitsSnapshot reports whether raft has accepted a snapshot that is not stored yet.
func (c *Core) AwaitsSnapshot() bool {
	return slices.ContainsFunc(c.queue, func(b *Batch) bool { return b.Reset != nil })
}

// Compact drops the applied entries up to and including index.
func (c *Core) Compact(index uint64) { c.log.compact(index) }

// Newer reports whether a term and a vote come after others. A member votes once in a term.
func Newer(term, vote, oldTerm, oldVote uint64) bool {
	return term > oldTerm || term == oldTerm && vote != oldVote && vote != 0
}
