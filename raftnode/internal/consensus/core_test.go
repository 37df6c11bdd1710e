package consensus

import (
	"math"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/wal"
)

// follower returns member 1 of three. Its log has the committed entry 1, and the uncommitted entries 2 to 4 of term 2.
func follower() *Core {
	c := &Core{}
	c.Load(wal.Snapshot{Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}}}, entries(2, 2, 3, 4))
	c.LoadHardState(wal.HardState{Term: 2}, 1)
	c.Start(EntryID{1, 1}, raft.Config{ID: 1, ElectionTick: 10, HeartbeatTick: 1, MaxInflightMsgs: 8, MaxSizePerMsg: 1 << 20},
		hclog.NewNullLogger())
	return c
}

func entries(term uint64, indexes ...uint64) (list []*raftpb.Entry) {
	for _, index := range indexes {
		list = append(list, &raftpb.Entry{Index: &index, Term: &term})
	}
	return list
}

// receive steps a message from member 2.
func receive(t *testing.T, c *Core, kind raftpb.MessageType, term uint64, m *raftpb.Message) Ready {
	t.Helper()
	m.Type, m.From, m.To, m.Term = &kind, new(uint64(2)), new(uint64(1)), &term
	if err := c.Step(m); err != nil {
		t.Fatal(err)
	}
	return c.Ready()
}

// replaceTail makes a leader of term 3 replace the uncommitted entries with the committed entries 2 and 3. It returns that write.
func replaceTail(t *testing.T, c *Core) *Batch {
	t.Helper()
	receive(t, c, raftpb.MsgApp, 3,
		&raftpb.Message{Index: new(uint64(1)), LogTerm: new(uint64(1)), Entries: entries(3, 2, 3), Commit: new(uint64(3))})
	b, _ := c.NextBatch()
	return b
}

func wantForPeers(t *testing.T, messages []*raftpb.Message, want ...raftpb.MessageType) {
	t.Helper()
	var got []raftpb.MessageType
	for _, m := range messages {
		if m.GetTo() != 1 {
			got = append(got, m.GetType())
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("messages for peers: %v, want %v", got, want)
	}
}

func TestFactsDuringTruncation(t *testing.T) {
	c := follower()
	b := replaceTail(t, c)
	if commit, last := c.Status().Commit, c.LastIndex(); commit != 3 || last != 3 {
		t.Errorf("raft has committed index %d of %d, want 3 of 3", commit, last)
	}
	if got := c.Committed(); got != (EntryID{1, 1}) {
		t.Errorf("before the write, the committed prefix ends at %v", got)
	}
	if _, ok := c.Entries(1, EntryID{3, 3}, math.MaxUint64); ok || c.CommittedEntry(2) != nil || c.LeaderEntry(2) != nil {
		t.Error("a replaced entry is handed out")
	}
	c.Stored(b)
	if got := c.Committed(); got != (EntryID{3, 3}) || c.CommittedEntry(2).GetTerm() != 3 {
		t.Errorf("after the write, the committed prefix ends at %v", got)
	}
}

func TestOnlyVotesOvertakeTheQueue(t *testing.T) {
	c := follower()
	truncation := replaceTail(t, c)
	wantForPeers(t, receive(t, c, raftpb.MsgTimeoutNow, 3, &raftpb.Message{}).Messages)
	if c.Status().Role != raft.StateCandidate || c.Votes() != nil {
		t.Fatal("the member must be a candidate whose requests and own vote keep their place")
	}
	wantForPeers(t, receive(t, c, raftpb.MsgVote, 5, &raftpb.Message{Index: new(uint64(3)), LogTerm: new(uint64(3))}).Messages)
	wantForPeers(t, c.Stored(c.Votes()), raftpb.MsgVoteResp)
	wantForPeers(t, c.Stored(truncation), raftpb.MsgAppResp)
	if term := c.DurableTerm(); term != 5 {
		t.Errorf("the overtaken write has changed the durable term to %d", term)
	}
	rest, _ := c.NextBatch()
	wantForPeers(t, c.Stored(rest), raftpb.MsgVote, raftpb.MsgVote)
}

func TestCommitIfSoleVoter(t *testing.T) {
	for _, tc := range []struct {
		voters []uint64
		second raftpb.EntryType
		want   uint64
	}{
		{[]uint64{1}, raftpb.EntryNormal, 3},
		{[]uint64{1}, raftpb.EntryConfChange, 1},
		{[]uint64{2}, raftpb.EntryNormal, 1},
		{[]uint64{1, 2}, raftpb.EntryNormal, 1},
	} {
		c, log := &Core{}, entries(2, 2, 3)
		log[0].Type = &tc.second
		c.Load(wal.Snapshot{Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: tc.voters}}, log)
		c.LoadHardState(wal.HardState{Term: 2}, 1)
		if c.CommitIfSoleVoter(1); c.log.commit != tc.want {
			t.Errorf("%+v: the commit index is %d", tc, c.log.commit)
		}
	}
}
