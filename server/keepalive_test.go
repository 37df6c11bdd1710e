package server

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"weak"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func receiveKeepAlives(t *testing.T, s pb.Lease_LeaseKeepAliveClient, count int, ttl int64) {
	t.Helper()
	seen := map[int64]bool{}
	for range count {
		r, err := s.Recv()
		if err != nil || r.TTL != ttl || seen[r.ID] {
			t.Fatalf("after %d responses: %v, %v", len(seen), r, err)
		}
		seen[r.ID] = true
	}
}

// All leases of a large client are renewed in one round trip between the members, however long that takes.
func TestStreamRenewsManyLeasesAtOnce(t *testing.T) {
	const count = 10_000
	n := &lateNode{newSoloNode(t), make(chan func(int64, error), count)}
	s := keepAliveStreamOf(t, n)
	for id := range int64(count) {
		noErrors(t, s.Send(&pb.LeaseKeepAliveRequest{ID: id + 1}))
	}
	var started []func(int64, error)
	for len(started) < count {
		select {
		case confirm := <-n.renewals:
			started = append(started, confirm)
		case <-s.Context().Done():
			t.Fatalf("only %d of %d keep-alives start before the first is confirmed", len(started), count)
		}
	}
	for _, confirm := range started {
		confirm(5, nil)
	}
	receiveKeepAlives(t, s, count, 5)
}

// With authentication, the keep-alive of a lease that has ended needs a linearizable read. One read each would take a round trip each.
func TestKeepAlivesShareAPermissionRead(t *testing.T) {
	const unknown, kept = 100, 1000
	n, e := serveUsers(t)
	conn := e.dial(t)
	ctx, leases := tokenFor(t, conn, "ann"), pb.NewLeaseClient(conn)
	noErrors(t, errorOf(leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: kept, TTL: 60})))
	s, err := leases.LeaseKeepAlive(ctx)
	noErrors(t, err)
	held, release := context.WithCancel(ctx)
	defer release()
	n.beforeRead = func(context.Context) { <-held.Done() }
	before := n.reads.Load()
	for id := range int64(unknown) {
		noErrors(t, s.Send(&pb.LeaseKeepAliveRequest{ID: id + 1}))
	}
	noErrors(t, s.Send(&pb.LeaseKeepAliveRequest{ID: kept}))
	receiveKeepAlives(t, s, 1, 60) // so the member has read the others
	release()
	receiveKeepAlives(t, s, unknown, 0)
	if reads := n.reads.Load() - before; reads > 2 {
		t.Errorf("%d keep-alives took %d linearizable reads", unknown, reads)
	}
}

// The node holds a keep-alive until its timeout if there is no quorum, while clients give up and open new streams.
func TestOpenKeepAliveDoesNotHoldItsStream(t *testing.T) {
	n := &lateNode{newSoloNode(t), make(chan func(int64, error), 1)}
	ctx, cancel := context.WithCancel(t.Context())
	stream := &floodingStream{ctx: ctx, limit: 1}
	ended := stream.serve(testAPI(t, n, testConfig()))
	confirm := <-n.renewals
	cancel()
	<-ended
	gone := weak.Make(stream)
	testkit.Eventually(t, "the stream is garbage", func() bool { runtime.GC(); return gone.Value() == nil })
	confirm(5, nil)
}

// floodingStream is a client that sends up to limit keep-alives as fast as the member reads them, and never reads a response.
type floodingStream struct {
	grpc.ServerStream
	ctx   context.Context
	limit int64
	read  atomic.Int64
}

func (s *floodingStream) serve(a *api) (ended <-chan struct{}) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = (&leaseServer{api: a}).LeaseKeepAlive(s) // it ends only with the context
	}()
	return done
}

func (s *floodingStream) Context() context.Context { return s.ctx }

func (s *floodingStream) Recv() (*pb.LeaseKeepAliveRequest, error) {
	if s.read.Load() == s.limit {
		<-s.ctx.Done()
		return nil, s.ctx.Err()
	}
	return &pb.LeaseKeepAliveRequest{ID: s.read.Add(1)}, nil
}

func (s *floodingStream) Send(*pb.LeaseKeepAliveResponse) error {
	<-s.ctx.Done()
	return s.ctx.Err()
}
