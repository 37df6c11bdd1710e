// Package raftmsg builds every Raft message that raftnode makes by hand. All other messages come from the raft library.
//
// Each of these messages relies on behaviour that the library does not promise. The comment on each function says what that behaviour is,
// and TestHandMadeMessages in raftnode/raftbehaviour has a case of the same name that checks it against the bare library. After an upgrade
// of raft, a failure there means that the callers named here have to be reconsidered.
//
// Callers ignore the error from stepping these messages. raft returns one only for a local message type, a response from an unknown peer,
// or a dropped proposal.
package raftmsg

import "go.etcd.io/raft/v3/raftpb"

// LeaderAck is a MsgAppResp in the reverse direction: the leader tells a follower that its own log is durable up to index. The follower's
// node reads the message; see followerCommit.
//
// It relies on a follower's raft ignoring a MsgAppResp of its own term.
func LeaderAck(leader, follower, term, index uint64) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: &leader, To: &follower, Term: &term, Index: &index}
}

// Commit is an empty MsgApp that a node steps into its own raft, to advance the commit index to an entry that it knows to be committed.
// raft has no API for that, and accepts a commit index only from a leader. See followerCommit and commitHints.
//
// It relies on raft to:
//   - commit up to index if the log has that entry with entryTerm, and otherwise commit nothing;
//   - keep the entries after index;
//   - respond with one MsgAppResp for index, which followerCommit drops;
//   - accept any sender as the leader of the term, and let ForgetLeader undo that without a change of term or vote.
func Commit(from, to, term, index, entryTerm uint64) *raftpb.Message {
	return &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: &from, To: &to, Term: &term, Index: &index, LogTerm: &entryTerm, Commit: new(index),
	}
}

// EmptySnapshot is a MsgSnap at index 0, which makes a follower report its position. The leader sends it as a probe
// (snapshotSender.offer), and a follower steps it in place of an offer whose content it does not have yet
// (snapshotFetcher.reportPosition).
//
// It relies on the follower's raft ignoring the snapshot and acknowledging its commit index, and on the leader's raft sending entries
// after that acknowledgement if its log continues from there, even while it waits for the outcome of an offer.
func EmptySnapshot(leader, follower, term uint64) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: &leader, To: &follower, Term: &term, Snapshot: &raftpb.Snapshot{}}
}

// ReadIndexResponse answers a follower's MsgReadIndex in place of the leader's raft; see readQueue.answerFollower.
//
// It relies on the request carrying its context in Entries, and on the follower's raft turning the response into a ReadState with that
// context and the given index, even if the index is above the follower's commit index, and without committing up to it. readQueue.raiseIndex
// relies on the same when it raises the index in a response from raft.
func ReadIndexResponse(request *raftpb.Message, leader, term, index uint64) *raftpb.Message {
	return &raftpb.Message{
		Type: raftpb.MsgReadIndexResp.Enum(), From: &leader, To: new(request.GetFrom()), Term: &term, Index: &index,
		Entries: request.GetEntries(),
	}
}

// NewerTerm tells a leader about a later term, on behalf of a node whose raft is not running; see logRepair.depose.
//
// It relies on a leader stepping down and adopting the term when it gets a MsgAppResp of a later term, even with CheckQuorum and PreVote.
func NewerTerm(from, leader, term uint64) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: &from, To: &leader, Term: &term}
}

// WithoutEntries returns the empty MsgApp at the same position of the log. The follower commits no further than that position.
func WithoutEntries(m *raftpb.Message) *raftpb.Message {
	return &raftpb.Message{Type: m.Type, From: m.From, To: m.To, Term: m.Term, Index: m.Index, LogTerm: m.LogTerm, Commit: m.Commit}
}
