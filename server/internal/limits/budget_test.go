package limits

import (
	"context"
	"net"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/server/port"
)

// A client that reads nothing while others wait loses its connection.
func TestStalledClientIsDisconnected(t *testing.T) {
	b := NewResponseBudget(100, new(Callers), prometheus.NewRegistry())
	v := newVisitor(t)
	if _, err := b.ReserveResponse(port.WithVisitor(t.Context(), v), 80); err != nil {
		t.Fatal(err)
	}
	if stalled := b.stalledClients(); stalled != nil {
		t.Errorf("closed at once: %v", stalled)
	}
	for r := range b.granted {
		r.lastProgress = r.lastProgress.Add(-2 * stallTimeout)
	}
	p, err := b.ReserveResponse(t.Context(), 30)
	if err != nil {
		t.Fatal(err)
	}
	if v.Context().Err() == nil {
		t.Error("the stalled client keeps its connection")
	}
	p.Release()
	if held := b.Reserved(); held != 0 {
		t.Errorf("%d bytes stay reserved", held)
	}
}

func TestBudgetBesideOtherReservations(t *testing.T) {
	const budget, overdraft = 32 << 20, 32 << 20 / clientOverdraftShare
	cancelled, cancel := context.WithCancel(t.Context())
	cancel() // Reserve succeeds only if it need not wait
	for name, tc := range map[string]struct {
		held    []int64 // by the same client
		ask     int64
		granted bool
	}{
		"overdraft beside a full budget":      {held: []int64{budget}, ask: overdraft, granted: true},
		"more than the overdraft":             {held: []int64{budget}, ask: overdraft + 1},
		"overdraft used up":                   {held: []int64{budget, overdraft}, ask: 1},
		"within what an oversized one leaves": {held: []int64{3*budget - budget/4}, ask: budget / 4, granted: true},
		"beyond what an oversized one leaves": {held: []int64{3*budget - budget/4}, ask: budget/4 + 1},
		"oversized beside the others":         {held: []int64{budget}, ask: 2 * budget, granted: true},
		"oversized that fits only alone":      {held: []int64{budget}, ask: 2*budget + 1},
	} {
		b := NewResponseBudget(budget, new(Callers), prometheus.NewRegistry())
		b.Available = func(int64) int64 { return 3 * budget }
		owner := newVisitor(t)
		for _, bytes := range tc.held {
			if _, err := b.Reserve(port.WithVisitor(cancelled, owner), bytes); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := b.Reserve(port.WithVisitor(cancelled, owner), tc.ask); (err == nil) != tc.granted {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func newVisitor(t *testing.T) *port.Visitor {
	near, far := net.Pipe()
	t.Cleanup(func() { far.Close() })
	return port.NewPlaces(port.Share{Clients: 1, Operators: 1, Waiting: 1}, "client", prometheus.NewRegistry()).Enter(near)
}
