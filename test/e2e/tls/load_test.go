package tls

import (
	"context"
	"crypto/tls"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/workload"
)

const (
	// patience is for what takes a second or two on an idle machine.
	patience = 30 * time.Second
	// pace bounds the load: each writer and reader makes at most 100 requests a second.
	pace = 10 * time.Millisecond
)

// load writes and reads: half of it through one connection to each member, the other half with a new connection for each request, which
// meets the certificates of that moment.
type load struct {
	*workload.Load
	config  *tls.Config
	clients atomic.Pointer[clients]
}

// clients are those of one set of URLs.
type clients struct {
	each []*clientv3.Client
	urls []string
}

// settled is the client that stays connected to one member.
type settled struct {
	load *load
	node int
}

func (s settled) client() *clientv3.Client { return s.load.clients.Load().each[s.node] }

func (s settled) Put(ctx context.Context, key, value string, opts ...clientv3.OpOption) (*clientv3.PutResponse, error) {
	return s.client().Put(ctx, key, value, opts...)
}

func (s settled) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return s.client().Get(ctx, key, opts...)
}

// newcomer connects to all members for each request.
type newcomer struct{ load *load }

func (n newcomer) Put(ctx context.Context, key, value string, opts ...clientv3.OpOption) (*clientv3.PutResponse, error) {
	c, err := cluster.NewSecureClient(n.load.config, n.load.clients.Load().urls...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Put(ctx, key, value, opts...)
}

func (n newcomer) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	c, err := cluster.NewSecureClient(n.load.config, n.load.clients.Load().urls...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Get(ctx, key, opts...)
}

func startLoad(t *testing.T, c *cluster.Cluster, h holder) *load {
	t.Helper()
	l := &load{config: h.config()}
	l.use(c)
	cfg := workload.Config{Any: newcomer{l}, Writers: 4, Readers: 3, Timeout: 5 * time.Second, Pace: pace, Seed: testkit.Seed(t)}
	for i, n := range c.Nodes {
		cfg.Targets = append(cfg.Targets, workload.Target{Client: settled{l, i}, Generation: n.Generation})
	}
	l.Load = workload.Start(cfg)
	t.Cleanup(l.Stop)
	return l
}

// use lets all clients go to the URLs at which the members are now.
func (l *load) use(c *cluster.Cluster) {
	next := &clients{urls: c.Endpoints()}
	for i := range c.Nodes {
		next.each = append(next.each, c.Client(i))
	}
	l.clients.Store(next)
}

// goOn waits for writes, and for the same without a failed request where that is promised.
func goOn(t *testing.T, load *load, what string) {
	t.Helper()
	for _, failure := range load.FailuresDuring(func() { awaitAcks(t, load, 100) }) {
		t.Errorf("%s: %v", what, failure)
	}
}

func awaitAcks(t *testing.T, load *load, more int64) {
	t.Helper()
	if err := load.AwaitAcks(more, patience); err != nil {
		t.Fatalf("await progress: %v", err)
	}
}

// settle stops the load and proves on every member that nothing was lost.
func settle(t *testing.T, c *cluster.Cluster, load *load) {
	t.Helper()
	load.Stop()
	t.Logf("load: %s", load)
	var wrong []string
	revision := c.AwaitEqual()
	for i := range c.Nodes {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		dump, err := workload.Dump(ctx, c.Client(i), revision)
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		wrong = append(wrong, load.Ledger.Judge(dump)...)
	}
	for _, w := range slices.Compact(wrong) {
		t.Error(w)
	}
}
