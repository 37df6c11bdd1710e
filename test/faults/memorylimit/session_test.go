package memorylimit

import (
	"context"
	"iter"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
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
	pb.AuthClient
	pb.KVClient
	pb.LeaseClient
	pb.MaintenanceClient
	pb.WatchClient
}

func newSession(t *testing.T, c *cluster.Cluster, outcome *outcomes) *session {
	return newSessionWith(t, c.Nodes[c.Leader()], outcome)
}

func newSessionWith(t *testing.T, member *cluster.Node, outcome *outcomes) *session {
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	t.Cleanup(cancel)
	s := &session{t: t, ctx: ctx, address: member.ClientAddr, outcome: outcome}
	s.client = s.connect()
	return s
}

func (s *session) connect() client {
	conn, err := grpc.NewClient(s.address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	s.must(err)
	s.t.Cleanup(func() { conn.Close() })
	return client{pb.NewAuthClient(conn), pb.NewKVClient(conn), pb.NewLeaseClient(conn), pb.NewMaintenanceClient(conn), pb.NewWatchClient(conn)}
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

// revision returns the revision of the store once all committed writes are applied, however long that takes.
func (s *session) revision() int64 {
	s.t.Helper()
	for {
		r, err := s.Range(s.ctx, &pb.RangeRequest{Key: []byte("any")})
		if !isServerTimeout(err) {
			s.must(err)
			return r.Header.Revision
		}
	}
}

// writes records the outcomes of writes that each create one revision. On a busy machine a heavy write can outlast the server's
// request timeout. Such writes count as results if the revision shows that all of them were applied.
func (s *session) writes(send func(record func(error))) {
	s.t.Helper()
	before := s.revision()
	var succeeded, timedOut atomic.Int64
	send(func(err error) {
		if isServerTimeout(err) {
			timedOut.Add(1)
			return
		}
		if err == nil {
			succeeded.Add(1)
		}
		s.outcome.record(err)
	})
	if timedOut.Load() == 0 {
		return
	}
	late := s.revision() - before - succeeded.Load()
	s.t.Logf("%d writes timed out, and %d of them were applied", timedOut.Load(), late)
	for i := range timedOut.Load() {
		if i < late {
			s.outcome.record(nil)
		} else {
			s.outcome.record(rpctypes.ErrGRPCTimeout)
		}
	}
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
