package limits

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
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
		r.delivered.since = r.delivered.since.Add(-2 * stallTimeout)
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

// later starts a call in a synctest bubble, and returns when it has ended or waits.
func later(call func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	synctest.Wait()
	return done
}

func TestReservationWaitsUntilItsDeadline(t *testing.T) {
	for name, bytes := range map[string]int64{"within the budget": 40, "oversized, and fits only alone": 250} {
		synctest.Test(t, func(t *testing.T) {
			b := NewResponseBudget(100, new(Callers), prometheus.NewRegistry())
			b.Available = func(int64) int64 { return 300 }
			held, _ := b.Reserve(t.Context(), 100)
			reserve := func(timeout time.Duration) <-chan error {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				t.Cleanup(cancel)
				return later(func() error { _, err := b.Reserve(ctx, bytes); return err })
			}
			hurried, patient := reserve(time.Minute), reserve(time.Hour)
			time.Sleep(time.Hour - time.Second)
			if err := <-hurried; err != context.DeadlineExceeded || len(patient) > 0 {
				t.Fatalf("%s: the first call ended with %v, and %d others ended", name, err, len(patient))
			}
			held.Release()
			if err := <-patient; err != nil || b.Reserved() != bytes || b.Queued() != 0 {
				t.Errorf("%s: %v, with %d bytes reserved and %d queued", name, err, b.Reserved(), b.Queued())
			}
		})
	}
}

func TestClientThatStallsDuringTheWaitIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewResponseBudget(100, new(Callers), prometheus.NewRegistry())
		stalled, _ := b.ReserveResponse(port.WithVisitor(t.Context(), newVisitor(t)), 80)
		defer stalled.Release()
		ctx, cancel := context.WithTimeout(t.Context(), 2*stallTimeout)
		defer cancel()
		if _, err := b.Reserve(ctx, 30); err != nil {
			t.Error(err)
		}
	})
}

func TestFullQueueRefusesTheHeaviestClient(t *testing.T) {
	for name, limit := range map[string]struct {
		calls int
		bytes int64
	}{"calls": {3, 1000}, "bytes": {1000, 30}} {
		synctest.Test(t, func(t *testing.T) {
			b := NewRequestBudget(100, prometheus.NewRegistry())
			b.QueueLimit = func() (int, int64) { return limit.calls, limit.bytes }
			held, _ := b.Reserve(t.Context(), 100)
			send := func(v *port.Visitor) <-chan error {
				return later(func() error { _, err := b.ReserveReceived(port.WithVisitor(t.Context(), v), 10); return err })
			}
			heavy := newVisitor(t)
			first, second, third, light := send(heavy), send(heavy), send(heavy), send(newVisitor(t))
			if err := <-third; status.Code(err) != codes.ResourceExhausted {
				t.Errorf("%s: the heavy client's newest request: %v", name, err)
			}
			held.Release()
			for _, done := range []<-chan error{first, second, light} {
				if err := <-done; err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
			if b.held != 0 {
				t.Errorf("%s: an empty queue holds %d bytes", name, b.held)
			}
		})
	}
}

func newVisitor(t *testing.T) *port.Visitor {
	near, far := net.Pipe()
	t.Cleanup(func() { far.Close() })
	return visitorFor(near)
}

func visitorFor(conn net.Conn) *port.Visitor {
	return port.NewPlaces(port.Share{Clients: 1, Operators: 1, Waiting: 1}, "client", prometheus.NewRegistry()).Enter(conn)
}

// The calls that wait for a nested budget hold no memory that another limit does not cover, so none of them is refused.
func TestNestedBudgetQueuesEveryCall(t *testing.T) {
	b := NewRequestBudget(200, prometheus.NewRegistry()).Nested()
	if calls, _ := b.QueueLimit(); calls <= goroutinesFor(resources.Limit()) {
		t.Errorf("only %d calls may wait, fewer than the concurrency limit admits", calls)
	}
}

func TestUngrantedReservationsLeaveNoDebt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewResponseBudget(100, new(Callers), prometheus.NewRegistry())
		_, _ = b.Reserve(t.Context(), 80)
		later(func() error { _, err := b.Reserve(t.Context(), 40); return err })
		client := port.WithVisitor(t.Context(), newVisitor(t))
		if _, err := b.ReserveResponseNow(client, 50); err != ErrWouldWait {
			t.Fatal(err)
		}
		if err := b.acquire(client, &Reservation{budget: b, bytes: 10}, false); err != nil {
			t.Errorf("the smallest reservation is not first in the queue: %v", err)
		}
	})
}
