package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// quietWorld is a cluster of three in which nothing fails.
func quietWorld(t *testing.T, changes ...func(*Options)) *world {
	t.Helper()
	opt := Options{
		Nodes: 3, Heal: time.Minute, DelayMean: time.Millisecond, LaneTime: time.Millisecond, DownFor: time.Second, Pieces: 1,
		SnapshotEntries: 100, CatchUpEntries: 10, RecentRows: 10, Keys: 1, ThinkMean: time.Second,
	}
	for _, change := range changes {
		change(&opt)
	}
	w, err := newWorld(1, opt, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.close)
	t.Cleanup(seedRaft(1))
	w.faulty = false
	for _, n := range w.nodes {
		n.start()
	}
	w.within(fullLimit, w.writes(1, nil), "no write was accepted")
	return w
}

// ask waits for the answer to a request about members.
func (w *world) ask(t *testing.T, n *node, request []byte) {
	t.Helper()
	change, _ := apply.DecodeChange(request)
	after := uint64(0)
	if change != nil {
		after = w.check.members.ask(change)
	}
	answered, failed := false, error(nil)
	n.guard(func() {
		n.raft.Propose(&raftnode.Proposal{Request: request, Done: func(_ apply.Response, err error) { answered, failed = true, err }})
	})
	w.within(fullLimit, func() bool { return answered }, "a change of members was not answered")
	if w.failure != "" || failed != nil {
		t.Fatalf("change of members: %v %s", failed, w.failure)
	}
	if change != nil {
		w.check.members.answered(change, after)
	}
}

func TestMembersChange(t *testing.T) {
	w := quietWorld(t)
	moved := []string{"http://10.0.0.9:2380"}
	w.check.model.updateAsked(apply.UpdateRequest(7, moved), moved)
	for _, request := range [][]byte{
		(&apply.Change{Kind: apply.AddMember, Member: 7, PeerURLs: []string{"http://10.0.0.7:2380"}, Aim: apply.AimLearner}).Request(),
		apply.UpdateRequest(7, moved),
		(&apply.Change{Kind: apply.DemoteMember, Member: 3}).Request(),
		(&apply.Change{Kind: apply.AddMember, Member: 8, PeerURLs: []string{"http://10.0.0.8:2380"}, Aim: apply.AimLearner}).Request(),
		(&apply.Change{Kind: apply.RemoveMember, Member: 8}).Request(),
	} {
		w.ask(t, w.nodes[1], request)
	}
	w.within(fullLimit, func() bool { return w.settled() && w.check.members.listed() }, "the nodes did not apply the same, or did not write it down")
	if w.failure != "" {
		t.Fatal(w.failure)
	}
	now := w.check.model.members()
	if now.roster.Level != 1 || !slices.Equal(now.roster.Removed, []uint64{8}) || !slices.Equal(now.voters(), apply.Voters{1, 2}) {
		t.Errorf("the model has %+v", now)
	}
}
