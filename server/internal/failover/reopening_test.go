package failover

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/server/port"
)

func TestWhichRedirectsWaitForAReopening(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		failures       int
		otherClient    bool
		forgotten      bool
		after, timeout time.Duration
		held           time.Duration
	}{
		"first failure":      {failures: 1, timeout: time.Minute},
		"second failure":     {failures: 2, after: 100 * ms, timeout: time.Minute, held: 600 * ms},
		"short deadline":     {failures: 2, timeout: 200 * ms, held: 150 * ms},
		"stream has moved":   {failures: 2, after: time.Second, timeout: time.Minute},
		"another connection": {failures: 2, otherClient: true, timeout: time.Minute},
		"another fault":      {failures: 2, forgotten: true, timeout: time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r reopenings
			client := new(port.Visitor)
			for range tc.failures {
				if time.Sleep(500 * ms); tc.forgotten {
					r.forget(time.Now())
				}
				r.fail(time.Now(), client)
			}
			if time.Sleep(tc.after); tc.otherClient {
				client = new(port.Visitor)
			}
			ctx, cancel := context.WithTimeout(t.Context(), tc.timeout)
			defer cancel()
			began := time.Now()
			if r.await(ctx, client); time.Since(began) != tc.held {
				t.Errorf("%s: held for %v, want %v", name, time.Since(began), tc.held)
			}
		})
	}
}

// The clients of a fleet send equal requests with equal timeouts.
func TestEachClientsCallWaitsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, request := NewRedirector(time.Second, prometheus.NewCounter(prometheus.CounterOpts{Name: "redirects"})), &pb.RangeRequest{Key: []byte("k")}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		r.retries.arrive(time.Now(), identify(ctx, pb.KV_Range_FullMethodName, request), new(port.Visitor))
		for attempt, wantHeld := range []bool{true, false} {
			for range 2 {
				r.reopenings.fail(time.Now(), port.VisitorOf(ctx))
			}
			began := time.Now()
			if _, err := r.divert(ctx, pb.KV_Range_FullMethodName, request); err == nil || (time.Since(began) >= reopenTime) != wantHeld {
				t.Errorf("attempt %d: %v after %v", attempt, err, time.Since(began))
			}
		}
	})
}
