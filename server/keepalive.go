package server

import (
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/raftnode/leases"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
)

// maxStreamKeepAlives is how many keep-alives of one stream may be on their way. While there are so many, the stream is
// not read.
const maxStreamKeepAlives = 256

// renewalGrace is how long a stop keeps a keep-alive stream open. Many clients open a stream for each renewal, and would see a failed
// request if the stream ended before they have sent the renewal and closed the stream.
const renewalGrace = 200 * time.Millisecond

// keepAliveStream is one call of LeaseKeepAlive. Any number of its keep-alives are on their way at a time, so that a client
// with a thousand leases on one stream does not wait a thousand times; each is answered as soon as it is confirmed.
//
// A second goroutine, receive, reads the stream. A third, authorize, is started for the first keep-alive whose permission check needs a
// linearizable read. Both end with the stream.
type keepAliveStream struct {
	*api
	pb.Lease_LeaseKeepAliveServer
	failFast bool // see reopensStream

	// answers come from the node's loop, which never waits for room: there is as much as there may be keep-alives on
	// their way. Never closed.
	answers chan keepAlive
	// flying holds a token for each keep-alive on its way: put in by receive, taken out when the answer is sent.
	flying chan struct{}
	// received is told once, with what receive ended with.
	received chan error
	// doubtful has the keep-alives that wait for authorize. It is nil until there is one, and never full.
	doubtful         chan int64
	startAuthorizing sync.Once
}

type keepAlive struct {
	resp *pb.LeaseKeepAliveResponse // has the id even with an error
	err  error
	// applied is this member's applied index when the attempt began.
	applied uint64
}

// LeaseKeepAlive renews leases for as long as the stream lasts. A lease that does not exist is answered with a time to live
// of 0. A keep-alive that no quorum confirms within the request timeout ends the stream, as in etcd.
func (l *leaseServer) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	k := &keepAliveStream{
		api: l.api, Lease_LeaseKeepAliveServer: stream, failFast: reopensStream(stream.Context()),
		answers:  make(chan keepAlive, maxStreamKeepAlives),
		flying:   make(chan struct{}, maxStreamKeepAlives),
		received: make(chan error, 1),
	}
	go func() { k.received <- rpc.Recovering(l.logger, pb.Lease_LeaseKeepAlive_FullMethodName, k.receive) }()
	return rpc.ToStatus(k.answer())
}

// reopensStream recognizes the keep-alive loop of etcd's Go client, which reopens a failed stream on another member. It keeps short leases
// alive if an isolated member ends its stream early. The C++ and .NET clients never reopen a stream, and KeepAliveOnce returns the error.
func reopensStream(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)) > 0 &&
		len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)) > 0
}

// receive passes on what the client sends. It returns io.EOF when the client is done.
func (k *keepAliveStream) receive() error {
	for first := true; ; first = false {
		r, err := k.Recv()
		if err == nil && first && !k.failFast { // KeepAliveOnce retries only if it could send its request
			_, err = k.gate.Admit(k.Context(), failover.Call{Kind: failover.Write}, pb.Lease_LeaseKeepAlive_FullMethodName, r)
		}
		if err != nil {
			return err
		}
		select {
		case k.flying <- struct{}{}:
		case <-k.Context().Done():
			return k.Context().Err()
		}
		k.begin(r.ID)
	}
}

// begin starts a keep-alive that holds a token of flying. It does not block: a linearizable read lasts as long as a slow apply, and must
// not delay the keep-alives of other leases.
func (k *keepAliveStream) begin(id int64) {
	if k.authz.MayWriteLease(k.Context(), id) {
		k.renew(id)
		return
	}
	k.startAuthorizing.Do(func() {
		k.doubtful = make(chan int64, maxStreamKeepAlives)
		go k.authorize()
	})
	k.doubtful <- id
}

// authorize decides on the keep-alives that this member's own view does not permit.
func (k *keepAliveStream) authorize() {
	for {
		select {
		case id := <-k.doubtful:
			applied := k.node.Status().Applied
			err := rpc.Recovering(k.logger, pb.Lease_LeaseKeepAlive_FullMethodName, func() error { return k.authz.PermitLeaseWrite(k.Context(), id) })
			if err == nil {
				k.renew(id)
			} else {
				k.answers <- keepAlive{&pb.LeaseKeepAliveResponse{ID: id}, err, applied}
			}
		case <-k.Context().Done():
			return
		}
	}
}

func (k *keepAliveStream) renew(id int64) {
	// The header comes first: a lease must not be seen alive at a revision at which it was revoked already.
	resp := &pb.LeaseKeepAliveResponse{Header: k.header.Fill(nil), ID: id}
	applied := k.node.Status().Applied
	k.node.RenewLease(id, k.failFast, func(ttl int64, err error) {
		if resp.TTL = ttl; ttl == leases.NoLease {
			resp.TTL = 0
		}
		k.answers <- keepAlive{resp, err, applied}
	})
}

// waitsForApply reports whether a keep-alive timed out although this member hears its leader, while one apply lasted the whole time.
// Its lease is then probably being granted or revoked. It is repeated, because ending the stream would interrupt the keep-alives of other
// leases, unless such keep-alives are about to fill the stream.
func (k *keepAliveStream) waitsForApply(a keepAlive) bool {
	if !errors.Is(a.err, raftnode.ErrTimeout) {
		return false
	}
	s := k.node.Status()
	waitsForWAL := s.DiskStall > 0 && s.Applied >= s.Last
	return s.Ready && s.Applied == a.applied && s.Applied < s.Commit && !waitsForWAL && len(k.flying) < maxStreamKeepAlives
}

// answer sends the answers until the stream ends.
func (k *keepAliveStream) answer() error {
	received, evicted := k.received, k.redirector.Evicted(k.Context())
	client := &renewer{address: authz.Address(k.Context()), user: authz.User(k.Context())}
	stopped := k.gate.Stopped()
	var graceOver <-chan time.Time
	owed := math.MaxInt // how many responses are still sent before a stop ends the stream
	for done := false; !done || len(k.flying) > 0; {
		if owed == 0 && !done {
			return rpc.ErrStopping
		}
		select {
		case <-stopped:
			if k.failFast { // the client repeats its renewals on the next stream
				return rpc.ErrStopping
			}
			stopped, graceOver = nil, time.After(renewalGrace)
		case <-graceOver:
			owed = len(k.flying)
		case a := <-k.answers:
			if errors.Is(a.err, raftnode.ErrNoLeader) {
				return k.gate.Condition().RenewalError()
			}
			if k.waitsForApply(a) {
				k.begin(a.resp.ID)
				continue
			}
			if a.err != nil {
				return a.err
			}
			if err := k.Send(a.resp); err != nil {
				return err
			}
			<-k.flying
			owed--
			if a.resp.TTL > 0 {
				k.metrics.LeaseRenewed.Inc()
				if v := k.node.View(); v != nil {
					k.renewals.record(a.resp.ID, client, time.Now(), v.Leases)
				}
			}
		case <-evicted:
			if evicted = nil; !k.failFast && len(k.flying) > 0 {
				return apiext.ErrRedirect
			}
		case err := <-received:
			if !errors.Is(err, io.EOF) {
				return err
			}
			done, received = true, nil
		case <-k.Context().Done():
			return context.Cause(k.Context())
		}
	}
	return nil
}
