package peers

import (
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/storage/apply"
)

func TestSlowAlone(t *testing.T) {
	const self, leader, ms = 1, 2, time.Millisecond
	type pings map[uint64]struct{ sent, took time.Duration } // in milliseconds; the question is asked at 2000
	for name, tc := range map[string]struct {
		pings pings
		want  bool
	}{
		"slow response":             {pings{leader: {1000, 400}, 3: {1100, 1}, 4: {1200, 1}}, true},
		"overdue response":          {pings{leader: {100, 1}, 3: {1200, 1}, 4: {1300, 1}}, true},
		"small delay":               {pings{leader: {1000, 200}, 3: {1100, 1}, 4: {1200, 1}}, false},
		"never responded":           {pings{3: {1100, 1}, 4: {1200, 1}}, false},
		"no quorum":                 {pings{leader: {1000, 400}, 3: {1100, 1}}, false},
		"all links are slow":        {pings{leader: {1000, 400}, 3: {1100, 200}, 4: {1200, 200}}, false},
		"other pings are older":     {pings{leader: {1000, 400}, 3: {900, 1}, 4: {950, 1}}, false},
		"all responses are overdue": {pings{leader: {100, 1}, 3: {200, 1}, 4: {300, 1}}, false},
	} {
		table := New(self, time.Second, func() steady.Time { return 0 }, nil)
		for id, p := range tc.pings {
			table.Pinged((p.sent+p.took)*ms, id, p.took*ms, nil)
		}
		if got := table.SlowAlone(2000*ms, leader, apply.Voters{1, 2, 3, 4, 5}); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// A firewall that rejects connections does so after the old connection has timed out. The peers behind it may have a leader, so the
// isolated member must keep redirecting its clients.
func TestLateRefusalIsNoExit(t *testing.T) {
	for silence, want := range map[time.Duration]bool{time.Second: true, 5 * time.Second: false} {
		l := newLeader()
		l.Pinged(l.now, 2, tick, nil)
		l.now += silence
		l.Exited(2)
		if got := l.Leaderless(2, 0); got != want {
			t.Errorf("after a silence of %v and a refused connection, the peer counts as leaderless: %t", silence, got)
		}
	}
}
