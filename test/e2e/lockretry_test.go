package e2e

import (
	"context"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	electionpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// lockLeaseTTL outlasts every test, in seconds.
const lockLeaseTTL = 1_000_000

// lockRetries has one lock or election for each kind of client, named after the client. All use the same lease.
type lockRetries struct {
	*cluster.Cluster
	t     *testing.T
	ctx   context.Context
	lease int64
}

func startLockRetries(t *testing.T) *lockRetries {
	if cluster.Server(t).IsEtcd() {
		t.Skip("etcd cleans up canceled calls differently")
	}
	c := cluster.Start(t, cluster.Config{InMemory: true})
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	t.Cleanup(cancel)
	lease, err := c.Client().Grant(ctx, lockLeaseTTL)
	testkit.Must(t, err)
	return &lockRetries{c, t, ctx, int64(lease.ID)}
}

// beginWaiting lets every client wait behind the key NAME/holder. The returned function cancels the calls.
func (r *lockRetries) beginWaiting(node int) (abandon func()) {
	ctx, cancel := context.WithCancel(r.ctx)
	var calls sync.WaitGroup
	for _, l := range lockClients(r.Cluster) {
		_, err := r.Client(node).Put(ctx, l.String()+"/holder", "")
		testkit.Must(r.t, err)
		calls.Go(func() { _, _ = l.acquire(ctx, node, l.String(), r.lease) })
		awaitCount(ctx, r.t, r.Cluster, l.String()+"/", 2)
	}
	return func() { cancel(); calls.Wait() }
}

// acquire lets every client retry with a growing timeout until it succeeds. The returned function checks that all still have their keys.
func (r *lockRetries) acquire(node int) (checkHeld func()) {
	clients := lockClients(r.Cluster)
	held := make([]*electionpb.LeaderKey, len(clients))
	var calls sync.WaitGroup
	for i, l := range clients {
		calls.Go(func() {
			for timeout := 100 * time.Millisecond; held[i] == nil && r.ctx.Err() == nil; timeout += 50 * time.Millisecond {
				ctx, cancel := context.WithTimeout(r.ctx, timeout)
				if key, err := l.acquire(ctx, node, l.String(), r.lease); err == nil {
					held[i] = key
				}
				cancel()
			}
		})
	}
	calls.Wait()
	testkit.Must(r.t, r.ctx.Err())
	return func() {
		for i, l := range clients {
			exists, err := l.keyExists(r.ctx, node, held[i])
			testkit.Must(r.t, err)
			if !exists {
				r.t.Errorf("%s: the holder's key was deleted, so a second client can acquire the lock", l)
			}
		}
	}
}

// awaitCleanup waits until a member has finished every Lock and Campaign that it has started.
func (r *lockRetries) awaitCleanup(node int) {
	series := regexp.MustCompile(`(?m)^grpc_server_(started|handled)_total\{.*grpc_method="(?:Lock|Campaign)".*\} (\d+)$`)
	testkit.Eventually(r.t, "the abandoned calls end", func() bool {
		metrics, _ := r.Nodes[node].Get("/metrics")
		calls := map[string]int{}
		for _, match := range series.FindAllStringSubmatch(metrics, -1) {
			n, _ := strconv.Atoi(match[2])
			calls[match[1]] += n
		}
		return calls["started"] >= len(lockClients(r.Cluster)) && calls["started"] == calls["handled"]
	})
}

func TestLockRetryDuringFailover(t *testing.T) {
	t.Parallel()
	r := startLockRetries(t)
	leader := r.Leader()
	follower := (leader + 1) % len(r.Nodes)
	r.Nodes[leader].Pause()
	defer r.Nodes[leader].Continue()
	checkHeld := r.acquire(follower)
	r.awaitCleanup(follower)
	checkHeld()
}

// A paused member cleans up its waiters after their retries have succeeded on another member.
func TestLockRetryOnAnotherMember(t *testing.T) {
	t.Parallel()
	r := startLockRetries(t)
	leader := r.Leader()
	follower := (leader + 1) % len(r.Nodes)
	abandon := r.beginWaiting(follower)
	r.Nodes[follower].Pause()
	abandon()
	for _, l := range lockClients(r.Cluster) {
		_, err := r.Client(leader).Delete(r.ctx, l.String()+"/holder")
		testkit.Must(t, err)
	}
	checkHeld := r.acquire(leader)
	r.Nodes[follower].Continue()
	r.awaitCleanup(follower)
	checkHeld()
}

func TestLockCanceledDuringNoSpace(t *testing.T) {
	t.Parallel()
	r := startLockRetries(t)
	abandon := r.beginWaiting(0)
	_, err := pb.NewMaintenanceClient(r.Client(0).ActiveConnection()).Alarm(r.ctx,
		&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: r.MemberIDs()[0], Alarm: pb.AlarmType_NOSPACE})
	testkit.Must(t, err)
	abandon()
	for _, l := range lockClients(r.Cluster) {
		awaitCount(r.ctx, t, r.Cluster, l.String()+"/", 1)
	}
}
