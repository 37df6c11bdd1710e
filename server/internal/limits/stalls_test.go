package limits

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/server/port"
)

// A live connection with unread calls is closed only if a call could not be served otherwise.
func TestWhichUnreadCallsLoseTheirConnection(t *testing.T) {
	const unit = SmallBytes / 32 // of all sizes below
	for name, tc := range map[string]struct {
		unread   []int64 // by client
		building int64   // a response of the first client that has nothing to send yet
		waiting  int64
		ownWatch bool // the call that waits is a watch of the first client
		closed   []int
	}{
		"the heaviest suffices":       {unread: []int64{30, 50}, waiting: 40, closed: []int{1}},
		"two are needed":              {unread: []int64{32, 33, 34}, waiting: 50, closed: []int{2, 1}},
		"not the cause of the wait":   {unread: []int64{30}, building: 60, waiting: 40},
		"own watch":                   {unread: []int64{80}, waiting: 40, ownWatch: true},
		"own watch, small batch":      {unread: []int64{80}, waiting: 32, ownWatch: true, closed: []int{0}},
		"oversized behind oversized":  {unread: []int64{10, 150}, waiting: 150, closed: []int{1}},
		"oversized that will end":     {unread: []int64{10}, building: 150, waiting: 150},
		"oversized leaves too little": {unread: []int64{290}, waiting: 40, closed: []int{0}},
		"oversized fits only alone":   {unread: []int64{60}, waiting: 250, closed: []int{0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := NewResponseBudget(100*unit, new(Callers), prometheus.NewRegistry())
			b.Available = func(int64) int64 { return 300 * unit }
			reserve := func(client *port.Visitor, bytes int64, watch bool) *Progress {
				r := &Reservation{budget: b, reader: client, bytes: bytes * unit, watch: watch, progress: new(Progress)}
				later(func() error { return b.acquire(t.Context(), r, true) })
				return r.progress
			}
			var clients []*port.Visitor
			for i, bytes := range tc.unread {
				clients = append(clients, newVisitor(t))
				reserve(clients[i], bytes, false).Begin()
			}
			reserve(clients[0], tc.building, false)
			waiter := newVisitor(t)
			if tc.ownWatch {
				waiter = clients[0]
			}
			reserve(waiter, tc.waiting, tc.ownWatch)
			for r := range b.granted {
				r.delivered, r.sent.since = sample{}, time.Now().Add(-2*stallTimeout)
				r.round.traffic.since = r.sent.since
			}
			var closed []int
			for _, client := range b.stalledClients() {
				closed = append(closed, slices.Index(clients, client))
			}
			if !slices.Equal(closed, tc.closed) {
				t.Errorf("%s: clients %v are disconnected, want %v", name, closed, tc.closed)
			}
		})
	}
}
