package sim

import (
	"fmt"
	"path"
	"slices"

	"github.com/cespare/xxhash/v2"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

type entryID struct{ index, term uint64 }

func (e entryID) String() string { return fmt.Sprintf("entry %d of term %d", e.index, e.term) }

// messageID pairs a response with its request.
type messageID struct{ member, epoch, counter uint64 }

func idOf(id *peerpb.RequestID) messageID {
	return messageID{id.GetMember(), id.GetEpoch(), id.GetCounter()}
}

// entrySeen is what an entry was when it was first sent.
type entrySeen struct {
	prevTerm uint64
	data     uint64 // hash
}

// durabilitySample is how many acknowledgements and votes pass for each one whose sender's whole WAL is recovered. termChecker
// checks all of them against the end of that WAL.
const durabilitySample = 64

// sent looks at a message before the network gets it.
func (c *checker) sent(n *node, m *peerpb.Message) {
	if life, told := c.members.told[n.id]; told && life == n.life {
		c.w.violation("node %d says something after it was told of its removal", n.id)
	}
	if m.GetObstacle() == peerpb.Obstacle_FORKED { // only revertTrial forks a history, and it has its own network
		c.w.violation("node %d reports a fork to node %d, but there is none", n.id, m.GetTo())
	}
	switch b := m.GetBody().(type) {
	case *peerpb.Message_Raft:
		c.sentRaft(n, b.Raft)
	case *peerpb.Message_ForwardRefused:
		c.refusals.refuses(n, b.ForwardRefused)
	case *peerpb.Message_Committed:
		c.commits.claim(n, "a commit hint", entryID{b.Committed.GetIndex(), b.Committed.GetTerm()})
	case *peerpb.Message_SnapshotChunk:
		c.commits.snapshot(n, entryID{b.SnapshotChunk.GetIndex(), b.SnapshotChunk.GetTerm()}, b.SnapshotChunk.GetConfState())
	case *peerpb.Message_LogFetch:
		c.repairs.fetched(n, b.LogFetch)
	case *peerpb.Message_LogPiece:
		c.repairs.served(n, b.LogPiece)
	case *peerpb.Message_LeaseRound:
		c.terms.led(n, b.LeaseRound.GetTerm())
	case *peerpb.Message_LeaseRoundAck:
		c.deadlines.confirms(n, b.LeaseRoundAck)
	case *peerpb.Message_LeaseSurvey:
		c.deadlines.asks(n, b.LeaseSurvey)
	case *peerpb.Message_LeaseTable:
		c.deadlines.responds(n, b.LeaseTable)
	}
}

func (c *checker) sentRaft(n *node, r *raftpb.Message) {
	switch r.GetType() {
	case raftpb.MsgVote:
		c.terms.requestsVote(n, r)
	case raftpb.MsgApp:
		c.terms.led(n, r.GetTerm())
		c.terms.appends(n, r)
		c.logsMatch(n, r.GetLogTerm(), r.GetEntries())
		c.commits.advance(n, "an append", r.GetTerm(), r.GetCommit())
		c.members.sent(n, r.GetEntries())
	case raftpb.MsgHeartbeat:
		c.terms.led(n, r.GetTerm())
		c.commits.advance(n, "a heartbeat", r.GetTerm(), r.GetCommit())
	case raftpb.MsgSnap:
		meta := r.GetSnapshot().GetMetadata()
		c.terms.led(n, r.GetTerm())
		c.commits.snapshot(n, entryID{meta.GetIndex(), meta.GetTerm()}, meta.GetConfState())
	case raftpb.MsgTimeoutNow:
		c.terms.led(n, r.GetTerm())
	case raftpb.MsgReadIndex:
		c.reads.requested(r)
	case raftpb.MsgReadIndexResp:
		c.terms.led(n, r.GetTerm())
		c.reads.responded(n, r)
	case raftpb.MsgAppResp, raftpb.MsgVoteResp:
		if r.GetReject() {
			return
		}
		if r.GetType() == raftpb.MsgVoteResp {
			c.terms.durableTerm(n, "votes", r.GetTerm(), r.GetTo())
		} else {
			c.terms.acknowledges(n, r)
			c.reads.acknowledged(n, r)
		}
		c.promised(n, r)
		c.vouches(n, r)
		// What a node says while a write to its log waits is worth a look each time: votes may, acknowledgements may not.
		stalled := n.stat.DiskStall > 0
		if stalled && r.GetType() == raftpb.MsgVoteResp {
			c.w.count.VotesAhead++
		}
		if c.replies++; (stalled || c.replies%durabilitySample == 0) && c.w.failure == "" && !n.lying {
			c.w.count.DurabilityChecks++
			c.backed(n, r)
		}
	}
}

// vouches looks at an acknowledgement of a leader. Its follower takes the entries for committed, so the two must be a majority of today's voters.
func (c *checker) vouches(n *node, m *raftpb.Message) {
	if m.GetIndex() == 0 || n.stat.Role != raft.StateLeader || n.stat.Term != m.GetTerm() {
		return
	}
	_, voters, _ := n.raft.Configuration()
	if !apply.Voters(voters).Elect(func(id uint64) bool { return id == n.id || id == m.GetTo() }) {
		c.w.violation("node %d leads and acknowledges index %d to node %d: they are no majority of %d", n.id, m.GetIndex(), m.GetTo(), voters)
	}
}

// logsMatch holds every entry sent against the first one of its index and term: raft's Log Matching property.
func (c *checker) logsMatch(n *node, prev uint64, entries []*raftpb.Entry) {
	for _, e := range entries {
		id := entryID{e.GetIndex(), e.GetTerm()}
		now := entrySeen{prevTerm: prev, data: xxhash.Sum64(e.GetData())}
		if first, ok := c.entries[id]; !ok {
			c.refusals.proposed(e)
		} else if first != now {
			c.w.violation("node %d sends entry %d of term %d after term %d with hash %x; it was sent after term %d with hash %x",
				n.id, id.index, id.term, now.prevTerm, now.data, first.prevTerm, first.data)
		}
		c.entries[id] = now
		prev = e.GetTerm()
	}
}

// backed opens what is surely on the sender's disk and holds the message against it: no acknowledgement and no vote may
// leave before the sync that it depends on.
func (c *checker) backed(n *node, m *raftpb.Message) {
	if n.rottenLog != nil {
		return // what is not on disk any more was, and is still in memory
	}
	disk := n.fs.Durable()
	f, hard, err := wal.OpenHardState(disk)
	if err != nil {
		c.w.violation("node %d: hard state on disk while it sends %s: %v", n.id, m.GetType(), err)
		return
	}
	f.Close()
	if hard.Term < m.GetTerm() {
		c.w.violation("node %d sends %s of term %d, on its disk is term %d", n.id, m.GetType(), m.GetTerm(), hard.Term)
	}
	if m.GetType() == raftpb.MsgVoteResp {
		if hard.Term == m.GetTerm() && hard.Vote != m.GetTo() {
			c.w.violation("node %d sends its vote of term %d to %d, on its disk is %d", n.id, hard.Term, m.GetTo(), hard.Vote)
		}
		return
	}
	log, rec, err := wal.Open(disk, "wal", wal.Config{SegmentBytes: segmentBytes, Seed: n.raft.Incarnation()}, 0)
	if err != nil && n.hasUnreadableSegment() {
		return
	}
	if err != nil {
		c.w.violation("node %d: log on disk while it acknowledges index %d: %v", n.id, m.GetIndex(), err)
		return
	}
	log.Close()
	// A later leader may have replaced the entries while they waited for the disk: then they would have been there for a moment.
	replaced := len(rec.Entries) > 0 && rec.Entries[len(rec.Entries)-1].GetTerm() > m.GetTerm()
	if last := rec.Base.Index + uint64(len(rec.Entries)); last < m.GetIndex() && !replaced {
		c.w.violation("node %d acknowledges index %d, on its disk the log ends at %d", n.id, m.GetIndex(), last)
	}
}

// hasUnreadableSegment finds an injected bad sector that rottenLog has lost track of, because the WAL has reused its file under a new name.
func (n *node) hasUnreadableSegment() bool {
	names, _ := n.fs.Durable().List("wal") // a missing folder has no such sector
	return slices.ContainsFunc(names, func(name string) bool {
		name = path.Join("wal", name)
		return path.Ext(name) == ".log" && !n.fs.Readable(name, 0, len(n.fs.Peek(name)))
	})
}
