package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// TestStranger lets a node come that no other one lists: it takes itself for one of four founders. The node that it calls answers it. Then
// it goes, with a message to it under way, and the others go on.
func TestStranger(t *testing.T) {
	w, err := newWorld(1, Options{
		Nodes: 3, Heal: time.Minute, DelayMean: time.Millisecond, LaneTime: time.Millisecond, DownFor: time.Second, Pieces: 1,
		SnapshotEntries: 100, CatchUpEntries: 10, RecentRows: 10, Keys: 1, ThinkMean: time.Second,
	}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer w.close()
	defer seedRaft(1)()
	w.faulty = false
	for _, n := range w.nodes {
		n.start()
	}
	w.within(fullLimit, w.writes(1, nil), "no write was accepted")
	called, others := w.nodes[0], w.nodes[1:]
	for _, n := range others {
		n.frozen = true
		n.crash(false)
	}

	stranger := newNode(w, 4)
	stranger.disks.clone = true // its history is not that of the others, and not to be compared
	w.founders = append(w.founders, stranger.member())
	w.nodes = append(w.nodes, stranger)
	stranger.start()
	w.within(fullLimit, func() bool { return called.met[stranger.id] > 0 }, "a node did not answer one that it does not know")

	w.net.send(called, stranger.id, &peerpb.Message{From: called.id, To: stranger.id, Body: &peerpb.Message_LeaseRenew{}})
	stranger.frozen = true
	stranger.crash(false)
	w.nodes = slices.Clone(w.nodes[:3])
	for _, n := range others {
		n.start()
	}
	w.within(fullLimit, w.writes(trialWrites, nil), "a node has gone, and no write was accepted")
	if w.failure != "" {
		t.Fatal(w.failure)
	}
}
