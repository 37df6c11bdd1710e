package raftnode

import (
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// After a change of members the longest log may be that of a member which may not lead: one that was removed, or that does not know yet
// that it was promoted. It refuses its vote to all others, and does not stand itself. Nobody would ever be elected. What is missing is
// only the news that the entries are committed. So when a vote is refused, both sides tell each other what they know to be committed.

// refusedVote tells a member what is committed after it refused this node a vote.
func (n *Node) refusedVote(m *raftpb.Message) {
	if k := m.GetType(); m.GetReject() && (k == raftpb.MsgVoteResp || k == raftpb.MsgPreVoteResp) {
		n.tellCommitted(m.GetFrom(), math.MaxUint64)
	}
}

// askedForVote tells a member what is committed that asks for a vote with an older log than this node's.
func (n *Node) askedForVote(m *raftpb.Message) {
	if k := m.GetType(); k != raftpb.MsgVote && k != raftpb.MsgPreVote {
		return
	}
	last := n.mem.last()
	term := n.mem.termOf(last)
	if m.GetLogTerm() < term || m.GetLogTerm() == term && m.GetIndex() < last {
		n.tellCommitted(m.GetFrom(), m.GetIndex())
	}
}

func (n *Node) tellCommitted(to, most uint64) {
	if n.view.Roster.Level == 0 || n.door.Level(to) == 0 {
		return // there was no change of members, or it does not know the message
	}
	index := min(n.raw.BasicStatus().GetCommit(), n.mem.last(), most)
	if term, err := n.mem.Term(index); err == nil && index > 0 {
		n.send(to, &peerpb.Message{Body: &peerpb.Message_Committed{Committed: &peerpb.Committed{Index: index, Term: term}}})
	}
}

// committedElsewhere hears what another member knows to be committed. raft takes that from leaders alone. So it is told in the form of a
// leader's message, and then that there is no leader. Each time the election timeout begins anew: a node that was told again and again
// what it knows would never stand for election. While there is a leader, it says what is committed.
func (n *Node) committedElsewhere(from uint64, m *peerpb.Committed) {
	if n.raw == nil {
		return
	}
	s := n.raw.BasicStatus()
	term, err := n.mem.Term(m.GetIndex())
	if s.RaftState == raft.StateLeader || m.GetIndex() <= s.GetCommit() || err != nil || term != m.GetTerm() || n.live.leaderActive() {
		return
	}
	_ = n.raw.Step(&raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: &from, To: new(n.self.Member), Term: new(s.GetTerm()),
		Index: new(m.GetIndex()), LogTerm: new(term), Commit: new(m.GetIndex()),
	})
	_ = n.raw.ForgetLeader() // the error says that proposals are dropped, and this is none
	n.schedule()
}
