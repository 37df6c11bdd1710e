package memorylimit

import (
	"context"
	"iter"
	"math"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/quorumkv/quorumkv/test/cluster"
)

// session is what a load is written with. All its requests go to the leader.
type session struct {
	client  // for the requests that prepare the load
	t       *testing.T
	ctx     context.Context
	address string
	outcome *outcomes
}

// client is one connection. It uses the gRPC services directly, because etcd's client would hide failures by retrying.
type client struct {
	pb.KVClient
	pb.LeaseClient
	pb.WatchClient
}

func newSession(t *testing.T, c *cluster.Cluster, outcome *outcomes) *session {
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	t.Cleanup(cancel)
	s := &session{t: t, ctx: ctx, address: c.Nodes[c.Leader()].ClientAddr, outcome: outcome}
	s.client = s.connect()
	return s
}

func (s *session) connect() client {
	conn, err := grpc.NewClient(s.address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	s.must(err)
	s.t.Cleanup(func() { conn.Close() })
	return client{pb.NewKVClient(conn), pb.NewLeaseClient(conn), pb.NewWatchClient(conn)}
}

// must ends the test if a step that prepares the load has failed.
func (s *session) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// start runs n clients, each on a connection of its own, and returns a function that waits for them.
func (s *session) start(n int, run func(i int, c client)) (wait func()) {
	var wg sync.WaitGroup
	for i := range n {
		c := s.connect()
		wg.Go(func() { run(i, c) })
	}
	return wg.Wait
}

// each sends one request from each of n clients at once, and records the outcomes.
func (s *session) each(n int, request func(c client) error) {
	s.start(n, func(_ int, c client) { s.outcome.record(request(c)) })()
}

// revision returns the current revision of the store.
func (s *session) revision() int64 {
	s.t.Helper()
	r, err := s.Range(s.ctx, &pb.RangeRequest{Key: []byte("any")})
	s.must(err)
	return r.Header.Revision
}

// ticks yields at an interval until ctx ends.
func ticks(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-ticker.C:
				if !yield(now) {
					return
				}
			}
		}
	}
}

// backOff is the pause of a client after a refusal.
func backOff(ctx context.Context) {
	for range ticks(ctx, 100*time.Millisecond) {
		return
	}
}
