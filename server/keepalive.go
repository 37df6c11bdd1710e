package server

import (
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"sync/atomic"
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

// renewalGrace is how long a stop keeps a keep-alive stream open. Many clients open a stream for each renewal, and would see a failed
// request if the stream ended before they have sent the renewal and closed the stream.
const renewalGrace = 200 * time.Millisecond

// keepAliveStream is one call of LeaseKeepAlive. Any number of its keep-alives are on their way at a time, so that a client
// with a thousand leases on one stream does not wait a thousand times; each is answered as soon as it is confirmed.
//
// A second goroutine, receive, reads the stream. A third, authorize, runs while there are keep-alives whose permission check needs a
// linearizable read. Both end with the stream.
type keepAliveStream struct {
	*api
	pb.Lease_LeaseKeepAliveServer
	failFast bool // see reopensStream

	window *keepAliveWindow
	// unanswered counts the keep-alives that receive has started, and whose responses are not sent yet.
	unanswered atomic.Int64
	// received is told once, with what receive ended with.
	received chan error

	mu          sync.Mutex
	doubtful    []doubtfulKeepAlive
	authorizing bool // authorize runs
}

// doubtfulKeepAlive waits for authorize.
type doubtfulKeepAlive struct {
	id   int64
	slot keepAliveSlots
}

// LeaseKeepAlive renews leases for as long as the stream lasts. A lease that does not exist is answered with a time to live
// of 0. A keep-alive that no quorum confirms within the request timeout ends the stream, as in etcd.
func (l *leaseServer) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	k := &keepAliveStream{
		api: l.api, Lease_LeaseKeepAliveServer: stream, failFast: reopensStream(stream.Context()),
		window: newKeepAliveWindow(l.keepAliveSlots), received: make(chan error, 1),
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
		slot, err := k.window.acquire(k.Context())
		if err != nil {
			return err
		}
		k.unanswered.Add(1)
		k.begin(r.ID, slot)
	}
}

// begin starts a keep-alive that holds a slot. It does not block: a linearizable read lasts as long as a slow apply, and must
// not delay the keep-alives of other leases.
func (k *keepAliveStream) begin(id int64, slot keepAliveSlots) {
	if k.authz.MayWriteLease(k.Context(), id) {
		k.renew(id, slot)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.doubtful = append(k.doubtful, doubtfulKeepAlive{id, slot})
	if !k.authorizing {
		k.authorizing = true
		go k.authorize()
	}
}

// authorize decides on the keep-alives that this member's own view does not permit. All that wait share one linearizable read. It also
// finishes them after the stream has ended, because they may hold shared slots.
func (k *keepAliveStream) authorize() {
	for batch := k.takeDoubtful(); len(batch) > 0; batch = k.takeDoubtful() {
		applied := k.node.Status().Applied
		var permit func(id int64) error
		readErr := rpc.Recovering(k.logger, pb.Lease_LeaseKeepAlive_FullMethodName, func() (err error) {
			permit, err = k.authz.LeaseWriteCheck(k.Context())
			return err
		})
		for _, d := range batch {
			err := readErr
			if err == nil {
				err = rpc.Recovering(k.logger, pb.Lease_LeaseKeepAlive_FullMethodName, func() error { return permit(d.id) })
			}
			if err == nil {
				k.renew(d.id, d.slot)
			} else {
				k.window.finish(d.slot, keepAlive{id: d.id, applied: applied, err: err})
			}
		}
	}
}

// takeDoubtful returns the keep-alives that wait for authorize, which must end if the batch is empty.
func (k *keepAliveStream) takeDoubtful() (batch []doubtfulKeepAlive) {
	k.mu.Lock()
	defer k.mu.Unlock()
	batch, k.doubtful = k.doubtful, nil
	k.authorizing = len(batch) > 0
	return batch
}

func (k *keepAliveStream) renew(id int64, slot keepAliveSlots) {
	// The revision comes first: a lease must not be seen alive at a revision at which it was revoked already.
	revision, applied := k.header.Fill(nil).Revision, k.node.Status().Applied
	window := k.window // the callback must not keep the stream in memory
	k.node.RenewLease(id, k.failFast, func(ttl int64, err error) {
		if ttl == leases.NoLease {
			ttl = 0
		}
		window.finish(slot, keepAlive{id: id, ttl: ttl, revision: revision, applied: applied, err: err})
	})
}

// repeat starts a failed keep-alive again if it waits for an apply, because ending the stream would interrupt the keep-alives of other
// leases. It reports false for other failures, and if such keep-alives have taken all slots.
func (k *keepAliveStream) repeat(a keepAlive) bool {
	if !k.waitsForApply(a) {
		return false
	}
	slot := k.window.tryAcquire()
	if slot != nil {
		k.begin(a.id, slot)
	}
	return slot != nil
}

// waitsForApply reports whether a keep-alive timed out although this member hears its leader, while one apply lasted the whole time.
// Its lease is then probably being granted or revoked.
func (k *keepAliveStream) waitsForApply(a keepAlive) bool {
	if !errors.Is(a.err, raftnode.ErrTimeout) {
		return false
	}
	s := k.node.Status()
	waitsForWAL := s.DiskStall > 0 && s.Applied >= s.Last
	inSameApply := s.Applied == a.applied && s.Applied < s.Commit
	return s.Ready && inSameApply && !waitsForWAL
}

// answer sends the answers until the stream ends.
func (k *keepAliveStream) answer() error {
	received, evicted := k.received, k.redirector.Evicted(k.Context())
	client := &renewer{address: authz.Address(k.Context()), user: authz.User(k.Context())}
	stopped := k.gate.Stopped()
	var graceOver <-chan time.Time
	owed := int64(math.MaxInt64) // how many responses are still sent before a stop ends the stream
	for done := false; !done || k.unanswered.Load() > 0; {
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
			owed = k.unanswered.Load()
		case <-k.window.ready:
			a := k.window.next()
			if errors.Is(a.err, raftnode.ErrNoLeader) {
				return k.gate.Condition().RenewalError()
			}
			if k.repeat(a) {
				continue
			}
			if a.err != nil {
				return a.err
			}
			header := k.header.Identify(&pb.ResponseHeader{Revision: a.revision})
			if err := k.Send(&pb.LeaseKeepAliveResponse{Header: header, ID: a.id, TTL: a.ttl}); err != nil {
				return err
			}
			k.unanswered.Add(-1)
			owed--
			if a.ttl > 0 {
				k.metrics.LeaseRenewed.Inc()
				if v := k.node.View(); v != nil {
					k.renewals.record(a.id, client, time.Now(), v.Leases)
				}
			}
		case <-evicted:
			if evicted = nil; !k.failFast && k.unanswered.Load() > 0 {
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
