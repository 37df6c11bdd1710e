package kubernetes

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/deploy/kubernetes/apiserver"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// probe asks an API server again and again whether it is ready, as a load balancer does.
type probe struct {
	mu    sync.Mutex
	pause time.Duration // the longest between two answers that it is
}

func startProbe(t *testing.T, server *apiserver.Server) *probe {
	t.Helper()
	p := &probe{}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for last := time.Now(); ctx.Err() == nil; sleep(ctx, 50*time.Millisecond) {
			if server.Ready() != nil {
				continue
			}
			p.mu.Lock()
			p.pause = max(p.pause, time.Since(last))
			p.mu.Unlock()
			last = time.Now()
		}
	})
	t.Cleanup(func() { cancel(); running.Wait() })
	return p
}

func (p *probe) longest() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pause
}

// awaitReady waits until the API server says that it is ready, or that it is not.
func awaitReady(t *testing.T, server *apiserver.Server, ready bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		err := server.Ready()
		if (err == nil) == ready {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("ready after %v: %v, want %v: %v", patience, !ready, ready, err)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// awaitVoters waits until every node votes.
func awaitVoters(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		voters := 0
		for i := range c.Nodes {
			if s, err := c.Status(i); err == nil && !s.IsLearner && s.Leader != 0 {
				voters++
			}
		}
		if voters == len(c.Nodes) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d nodes vote after %v, want %d", voters, patience, len(c.Nodes))
		}
	}
}
