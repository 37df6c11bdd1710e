package raftnode_test

import (
	"strings"
	"testing"
)

// Node 3 applies nothing while it waits for a state, so it does not learn that nodes 4 and 5 have replaced all of its peers.
func TestRebuildAfterDonorsWereReplaced(t *testing.T) {
	for name, loss := range map[string]string{"diverged": "diverge 3; put 1 a=1; tick all n=60", "corrupt": "damaged 3"} {
		t.Run(name, func(t *testing.T) {
			s := elected(t, "nodes=3 pings=1 check-ticks=50")
			s.play(t, "cut from=3 type=SnapshotFetch;"+loss)
			out := s.play(t, `add-member 1 4 aim=voter; join open; tick all n=100; add-member 1 5 aim=voter; join open; tick all n=100
				remove-member 4 2; tick all n=100; remove-member 4 1; tick all n=100; crash 1; crash 2`)
			n, peer := s.c.node(3), s.c.node(4)
			if peer.stat.Voters != 3 || n.stat.Ready {
				t.Fatalf("the peers were not replaced as intended:\n%s", out)
			}

			out = s.play(t, "heal; tick all n=200")
			if !n.stat.Ready || n.stat.HistoryHash != peer.stat.HistoryHash {
				t.Errorf("node 3 has not rebuilt its state: %s\n%s", n.stat.Damage, out)
			}
		})
	}
}

// Nodes 4 and 5 diverge alike, but only node 5 learns of the verdict. The majority does not respond to its requests for a snapshot.
func TestNoRebuildFromPeerBeforeVerdict(t *testing.T) {
	s := elected(t, "nodes=5 pings=1 check-ticks=50")
	s.play(t, `diverge 4; diverge 5; put 1 a=1; tick all n=2; cut to=4 type=MsgApp
		cut from=5 to=1 type=SnapshotFetch; cut from=5 to=2 type=SnapshotFetch; cut from=5 to=3 type=SnapshotFetch`)
	out := s.play(t, "tick all n=600")
	n := s.c.node(5)
	if n.stat.HistoriesDiverged != 1 || n.stat.SnapshotsInstalled != 0 {
		t.Fatalf("node 5 has diverged %d times, and installed %d snapshots:\n%s", n.stat.HistoriesDiverged, n.stat.SnapshotsInstalled, out)
	}
	if out = s.play(t, "heal; tick all n=200"); !n.stat.Ready {
		t.Errorf("node 5 has not rebuilt its state: %s\n%s", n.stat.Damage, out)
	}
}

// Nodes 4 and 5 diverge alike. Node 5 follows node 4 in the order of donors, and has no snapshot to offer.
func TestDivergedNodeAsksTheMajorityFirst(t *testing.T) {
	s := elected(t, "nodes=5 pings=1 check-ticks=50")
	out := s.play(t, "diverge 4; diverge 5; put 1 a=1; trace on; tick all n=60")
	if !strings.Contains(out, "n4: -> n1 SnapshotFetch") || strings.Contains(out, "n4: -> n5 SnapshotFetch") {
		t.Errorf("node 4 has to ask node 1 for a snapshot, and not node 5:\n%s", out)
	}
	if n := s.c.node(4); !n.stat.Ready || n.stat.SnapshotsInstalled != 1 {
		t.Errorf("node 4 has installed %d snapshots: %s", n.stat.SnapshotsInstalled, n.stat.Damage)
	}
}
