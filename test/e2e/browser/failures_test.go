package browser

import (
	"context"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// TestFailedRequests: the web UI and top show the rate of failed requests, which returns to zero.
func TestFailedRequests(t *testing.T) {
	c, n, p := startPage(t, 1)
	client := c.Client()
	ctx, stop := context.WithCancel(t.Context())
	var failing sync.WaitGroup
	defer failing.Wait()
	defer stop()
	failing.Go(func() {
		for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
			if _, err := client.Put(ctx, "k", "v", clientv3.WithLease(1)); err == nil {
				t.Error("a put with an unknown lease succeeded")
			}
		}
	})
	p.await(t, `/^[1-9][0-9.]*\/s$/.test(document.querySelector("#failed .warn")?.textContent)`)
	top(t, n, "", 0, `0 writes/s, .* [0-9.]+ failed requests/s`)
	stop()
	p.await(t, displayed("failed", "Errors0/s")+` && !document.querySelector("#failed .warn")`)
}
