package drill

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

// TestImpactOfHeavyClients checks that requests, elections and lost leases are counted in the right round, and fail the drill.
func TestImpactOfHeavyClients(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	op := func(kind history.Kind, begin, latency time.Duration, outcome history.Outcome) history.Op {
		return history.Op{Kind: kind, Begin: begin, End: begin + latency, Outcome: outcome}
	}
	m := &measured{
		run: &run{scenario: noisyNeighbor, rounds: []struck{
			{setupAt: 1 * s, begin: 10 * s, healing: 14 * s, well: 15 * s, neighbor: report.Neighbor{Round: 1}},
			{setupAt: 20 * s, begin: 30 * s, healing: 35 * s, neighbor: report.Neighbor{Round: 2}},
		}},
		h: &history.History{
			Ops: []history.Op{
				op(history.Put, 5*s, 900*ms, history.OK), // during the setup
				op(history.Get, 9*s, 1*ms, history.OK),
				op(history.Put, 9*s, 2*ms, history.OK),
				op(history.Get, 11*s, 30*ms, history.OK),
				op(history.Stale, 11*s, 5*s, history.OK),
				op(history.Swap, 14500*ms, 3*s, history.Unknown), // ends after the round
				op(history.Get, 16*s, 4*s, history.OK),
			},
			Polls: []history.Poll{
				{At: 2 * s, Term: 7}, {At: 12 * s, Error: "timeout"}, {At: 13 * s, Term: 7},
				{At: 22 * s, Term: 8}, {At: 23 * s, Term: 7}, {At: 24 * s, Term: 8}, {At: 40 * s, Term: 9},
			},
			Leases: []history.Lease{
				{TTL: 6 * s, Renewals: []history.Renewal{{End: 2 * s, Confirmed: true}}}, // left to expire
				{TTL: 6 * s, Renewals: []history.Renewal{{End: 11 * s, Confirmed: true}, {End: 14 * s, Error: "timeout"}, {End: 21 * s, Gone: true}}},
			},
		},
	}
	want := []report.Neighbor{
		{
			Round: 1, LeasesLost: 1,
			Before: report.SmallRequests{Reads: 1, Writes: 1, ReadP99: 1 * ms, WriteP99: 2 * ms, Slowest: 2 * ms},
			During: report.SmallRequests{Reads: 1, Writes: 1, Errors: 1, ReadP99: 30 * ms, WriteP99: 3 * s, Slowest: 3 * s},
		},
		{Round: 2, Elections: 2},
	}
	if diff := cmp.Diff(want, m.neighbors()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	missed := map[string]string{}
	for _, mark := range m.marks(false) {
		if !mark.Kept {
			missed[mark.Name] = mark.Value
		}
	}
	if diff := cmp.Diff(map[string]string{"elections": "2", "leases lost that were kept alive": "1"}, missed); diff != "" {
		t.Errorf("missed marks (-want +got):\n%s", diff)
	}
}
