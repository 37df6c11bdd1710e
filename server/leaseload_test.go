package server

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/storage/apply"
)

func noErrors(t *testing.T, errs ...error) {
	t.Helper()
	for i, err := range errs {
		if err != nil {
			t.Fatalf("step %d: %v", i+1, err)
		}
	}
}

// TestKeepAliveDuringSlowApply blocks the apply lane of a member with a revocation behind it. A client then logs in, opens a stream and
// renews another lease.
func TestKeepAliveDuringSlowApply(t *testing.T) {
	const kept, revoked, unknown = 1, 2, 3
	cfg := anyPort(t)
	cfg.BcryptCost = 4
	r := run(t, cfg)
	c, ctx := r.client(t), testContext(t)
	leases := pb.NewLeaseClient(c.ActiveConnection())
	noErrors(t,
		errorOf(leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: kept, TTL: 600})),
		errorOf(leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: revoked, TTL: 600})),
		errorOf(c.Put(ctx, "k", "", clientv3.WithLease(kept))),
		errorOf(c.UserAdd(ctx, "root", "root")), errorOf(c.UserGrantRole(ctx, "root", "root")),
		errorOf(c.UserAdd(ctx, "ann", "ann")), errorOf(c.RoleAdd(ctx, "writer")), errorOf(c.UserGrantRole(ctx, "ann", "writer")),
		errorOf(c.RoleGrantPermission(ctx, "writer", "k", "", clientv3.PermissionType(clientv3.PermWrite))),
		errorOf(c.AuthEnable(ctx)),
	)
	testkit.Eventually(t, "the token key is published", func() bool { return len(r.member.View().TokenKeys(r.memberID)) > 0 })

	blocked := make(chan struct{})
	unblock := sync.OnceFunc(func() { close(blocked) })
	defer unblock()
	before, err := onLoop(ctx, r.member, func() uint64 {
		r.os.Env().Lane("apply").Do(func() error { <-blocked; return nil }, func(error) {})
		return r.member.Status().Commit
	})
	noErrors(t, err)
	go r.member.Propose(ctx, &pb.InternalRaftRequest{Header: apply.ByMember(), LeaseRevoke: &pb.LeaseRevokeRequest{ID: revoked}})
	testkit.Eventually(t, "the revocation is committed", func() bool { return r.member.Status().Commit > before })

	stream, err := leases.LeaseKeepAlive(tokenFor(t, c.ActiveConnection(), "ann"))
	noErrors(t, err)
	for _, id := range []int64{unknown, revoked, kept} {
		noErrors(t, stream.Send(&pb.LeaseKeepAliveRequest{ID: id}))
	}
	if got, err := stream.Recv(); got.GetID() != kept || got.GetTTL() != 600 {
		t.Fatalf("during the apply: %v, %v", got, err)
	}
	unblock()
	for range 2 {
		if got, err := stream.Recv(); err != nil || got.TTL != 0 {
			t.Fatalf("after the apply: %v, %v", got, err)
		}
	}
}

// fixedUsers never reports a change of users. The node's own channel is from outside a synctest bubble, and would stop the bubble's clock.
type fixedUsers struct{ *soloNode }

func (fixedUsers) UsersChange() <-chan struct{} { return nil }

// Restarts without a login must not displace the key of a token that is still valid.
func TestRestartsKeepTokenKey(t *testing.T) {
	const ttl = time.Minute
	n, _ := serveUsers(t)
	synctest.Test(t, func(t *testing.T) {
		// runFor runs the member with a new key, and returns that key.
		runFor := func(d time.Duration) ed25519.PublicKey {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			a := &api{node: fixedUsers{n}, components: components{memberID: testMember, tokens: simpleTokens(t, n, testMember)}}
			a.publishTokenKey(ctx, ttl)
			return a.tokens.PublicKey()
		}
		published := func(key ed25519.PublicKey) bool {
			return slices.ContainsFunc(n.View().TokenKeys(testMember), func(k ed25519.PublicKey) bool { return k.Equal(key) })
		}
		first := runFor(ttl / 4)
		runFor(ttl / 4)
		runFor(ttl / 4)
		if !published(first) {
			t.Error("the first key is gone before its tokens have expired")
		}
		if !published(runFor(2 * ttl)) {
			t.Error("the new key is not published after the old tokens have expired")
		}
	})
}

func TestKeepAliveTimeoutDuringSlowApply(t *testing.T) {
	n := &lateNode{newSoloNode(t), make(chan func(int64, error), 1)}
	n.change(func(s *raftnode.Status) { s.Ready, s.Commit = true, s.Applied+10 })
	s := keepAliveStreamOf(t, n)
	noErrors(t, s.Send(&pb.LeaseKeepAliveRequest{ID: 1}))
	ended := make(chan error, 1)
	go func() { ended <- errorOf(s.Recv()) }()
	(<-n.renewals)(0, raftnode.ErrTimeout)
	select {
	case err := <-ended:
		t.Fatalf("the stream ends during one long apply: %v", err)
	case repeated := <-n.renewals:
		n.change(func(s *raftnode.Status) { s.Applied++ }) // so the apply lane does not explain the next timeout
		repeated(0, raftnode.ErrTimeout)
	}
	checkStatus(t, <-ended, rpctypes.ErrGRPCTimeout)
}

// A stalled state file only delays the apply. A member with a stalled WAL lacks the entries, so its clients have to go elsewhere.
func TestKeepAliveTimeoutDuringDiskStall(t *testing.T) {
	for _, tc := range []struct {
		stalled  string
		durable  uint64 // entries that are not applied
		repeated bool
	}{{"state file", 10, true}, {"WAL", 0, false}} {
		t.Run(tc.stalled, func(t *testing.T) {
			n := &lateNode{newSoloNode(t), make(chan func(int64, error), 1)}
			n.change(func(s *raftnode.Status) {
				s.Ready, s.Commit, s.Last, s.DiskStall = true, s.Applied+10, s.Applied+tc.durable, time.Minute
			})
			s := keepAliveStreamOf(t, n)
			noErrors(t, s.Send(&pb.LeaseKeepAliveRequest{ID: 1}))
			received := make(chan error, 1)
			go func() { received <- errorOf(s.Recv()) }()
			(<-n.renewals)(0, raftnode.ErrTimeout)
			var err error
			select {
			case err = <-received:
			case confirm := <-n.renewals:
				confirm(5, nil)
				err = <-received
			}
			if tc.repeated {
				noErrors(t, err)
			} else {
				checkStatus(t, err, rpctypes.ErrGRPCTimeout)
			}
		})
	}
}

// withLeases returns a node with the leases from 1 to count. Lease 1 has these keys.
func withLeases(t *testing.T, count int64, keys []string) *soloNode {
	n := newSoloNode(t)
	for id := range count {
		noErrors(t, errorOf(n.Propose(t.Context(), &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: id + 1, TTL: 60}})))
	}
	for _, key := range keys {
		noErrors(t, errorOf(n.Propose(t.Context(), &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Lease: 1}})))
	}
	return n
}

func longKeys(count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprintf("k%04d%s", i, strings.Repeat("-", 1000)))
	}
	return keys
}

func TestLeaseListingsReserveMemory(t *testing.T) {
	keys := longKeys(200)
	n, ctx := withLeases(t, 2000, keys), testContext(t)
	withKeys := &pb.LeaseTimeToLiveRequest{ID: 1, Keys: true}

	e := serve(t, n, testConfig())
	leases := pb.NewLeaseClient(e.dial(t))
	if r, err := leases.LeaseTimeToLive(ctx, withKeys); !slices.EqualFunc(r.GetKeys(), keys, func(a []byte, b string) bool { return string(a) == b }) {
		t.Errorf("%d keys, %v", len(r.GetKeys()), err)
	}
	testkit.Eventually(t, "the memory is released", func() bool { return e.api.responses.Reserved() == 0 })

	cfg := testConfig()
	cfg.responseMemory = limits.SmallBytes
	e = serve(t, n, cfg)
	e.api.responses.Available = func(int64) int64 { return limits.SmallBytes }
	leases = pb.NewLeaseClient(e.dial(t))
	for name, err := range map[string]error{
		"keys": errorOf(leases.LeaseTimeToLive(ctx, withKeys)), "leases": errorOf(leases.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})),
	} {
		if status.Code(err) != codes.ResourceExhausted {
			t.Errorf("%s without memory: %v", name, err)
		}
	}
	noErrors(t, errorOf(leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: 1})))
}

func TestWebUIGetsAPreviewOfLeaseKeys(t *testing.T) {
	cfg := testConfig()
	cfg.EnableUI = true
	e := serve(t, withLeases(t, 1, append(longKeys(100), "lock/1")), cfg)
	var got struct {
		Leases []struct {
			Keys     [][]byte
			MoreKeys int
		}
		Queues []struct{ Name []byte }
	}
	askPage(t, e, "", "leases", nil, &got)
	if len(got.Leases) != 1 || len(got.Queues) != 1 {
		t.Fatalf("%d leases, %d locks", len(got.Leases), len(got.Queues))
	}
	if l := got.Leases[0]; len(l.Keys) != 21 || l.MoreKeys != 80 {
		t.Errorf("%d keys and %d more, want 21 and 80", len(l.Keys), l.MoreKeys)
	}
}

// TestManyLeases fills the quota with leases that have no keys, and lists them. They take more than one page.
func TestManyLeases(t *testing.T) {
	const fit = 5000
	cfg := anyPort(t)
	cfg.QuotaBackendBytes = fit * limits.LeaseCostBytes
	c, ctx := run(t, cfg).client(t), testContext(t)
	var grants errgroup.Group
	grants.SetLimit(200)
	for range fit {
		grants.Go(func() error { return errorOf(c.Grant(ctx, 600)) })
	}
	noErrors(t, grants.Wait())
	if _, err := c.Grant(ctx, 600); err != rpctypes.ErrNoSpace {
		t.Errorf("one lease too many: %v", err)
	}
	r, err := c.Leases(ctx)
	noErrors(t, err)
	ids := map[clientv3.LeaseID]bool{}
	for _, l := range r.Leases {
		ids[l.ID] = true
	}
	if len(r.Leases) != fit || len(ids) != fit {
		t.Fatalf("%d leases are listed, %d different ones", len(r.Leases), len(ids))
	}
	noErrors(t, errorOf(c.Revoke(ctx, r.Leases[0].ID)), errorOf(c.Grant(ctx, 600)))
}
