package sim

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
)

// raftStep is a moment in the protocol that is too short for randomly timed faults to hit often.
type raftStep int

const (
	transferReceived raftStep = iota
	preVoteRequested
	preVoteGranted
	becameCandidate // the new term is not durable yet
	voteRequested
	voteRequestReceived // the vote is not durable yet
	voteGranted
	becameLeader
	firstEntryApplied // by the new leader

	truncationReceived // raft replaces entries that are still in the WAL
	truncationWritten
	truncationAcknowledged

	walOutOfSpace
	raftSteps
)

func (s raftStep) String() string {
	return [raftSteps]string{
		"transfer received", "pre-vote requested", "pre-vote granted", "became candidate", "vote requested", "vote request received",
		"vote granted", "became leader", "first entry applied", "truncation received", "truncation written", "truncation acknowledged",
		"WAL out of space",
	}[s]
}

// stepTracker infers the steps of one node from its messages, its status and its WAL jobs. It only times faults, so it need not be exact.
type stepTracker struct {
	n          *node
	reportedIn [raftSteps]uint64 // the last term in which each step was reported
	logTerm    uint64            // the last term in which the node led or acknowledged entries
}

// reach reports a step to the faults, once per term. They run in an event of their own, because the node is in the middle of a call.
func (t *stepTracker) reach(step raftStep, term uint64) {
	w := t.n.w
	if !w.faulty || term <= t.reportedIn[step] {
		return
	}
	t.reportedIn[step] = term
	for _, f := range w.atStep {
		w.whileFaulty(0, func() { f(step, t.n) })
	}
}

func (t *stepTracker) sent(m *raftpb.Message) {
	if m.GetReject() {
		return
	}
	switch term := m.GetTerm(); m.GetType() {
	case raftpb.MsgPreVote:
		t.reach(preVoteRequested, term)
	case raftpb.MsgPreVoteResp:
		t.reach(preVoteGranted, term)
	case raftpb.MsgVote:
		t.reach(voteRequested, term)
	case raftpb.MsgVoteResp:
		t.reach(voteGranted, term)
	case raftpb.MsgAppResp:
		if m.GetIndex() > 0 {
			t.logTerm = term
			t.reach(truncationAcknowledged, t.reportedIn[truncationWritten])
		}
	}
}

func (t *stepTracker) received(m *raftpb.Message) {
	switch term := m.GetTerm(); m.GetType() {
	case raftpb.MsgTimeoutNow:
		t.reach(transferReceived, term)
	case raftpb.MsgVote:
		t.reach(voteRequestReceived, term)
	case raftpb.MsgApp:
		conflicts := func(e *raftpb.Entry) bool { return e.GetIndex() <= t.n.stat.Last && e.GetTerm() > t.logTerm }
		if m.GetLogTerm() <= t.logTerm && slices.ContainsFunc(m.GetEntries(), conflicts) {
			t.reach(truncationReceived, term)
		}
	}
}

func (t *stepTracker) published() {
	switch term := t.n.stat.Term; t.n.stat.Role {
	case raft.StateCandidate:
		t.reach(becameCandidate, term)
	case raft.StateLeader:
		t.logTerm = term
		t.reach(becameLeader, term)
		if v := t.n.view; v != nil && v.Term == term {
			t.reach(firstEntryApplied, term)
		}
	}
}

func (t *stepTracker) walJobEnded(err error) {
	switch {
	case err == nil:
		t.reach(truncationWritten, t.reportedIn[truncationReceived])
	case errors.Is(err, env.ErrNoSpace):
		t.reach(walOutOfSpace, t.n.stat.Term)
	}
}
