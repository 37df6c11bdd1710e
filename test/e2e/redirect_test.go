package e2e

import (
	"context"
	"errors"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// faultyLinks is a cluster whose peer links a test can disturb.
type faultyLinks struct {
	*cluster.Cluster
	t   *testing.T
	ctx context.Context
}

const faultyLinksToken = "a-token-for-faulty-links"

func startFaultyLinks(t *testing.T) faultyLinks {
	t.Parallel()
	if cluster.Server(t).IsEtcd() {
		t.Skip("etcd cannot inject faults")
	}
	c := cluster.Start(t, cluster.Config{InMemory: true, Flags: []string{"--enable-drills", "--drills-token=" + faultyLinksToken}})
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	t.Cleanup(cancel)
	for _, n := range c.Nodes { // a member that has just started moves no watches
		n.AwaitMetric("etcd_network_peer_round_trip_time_seconds_count", func(pings float64) bool { return pings >= 8 })
	}
	return faultyLinks{c, t, ctx}
}

func (c faultyLinks) set(node int, links ...fault.Link) {
	testkit.Must(c.t, admin.SetFaults(c.ctx, c.Client(node).ActiveConnection(), faultyLinksToken, fault.Rules{Links: links}, time.Minute))
}

func (c faultyLinks) must(_ any, err error) {
	c.t.Helper()
	testkit.Must(c.t, err)
}

// watchOn opens a watch for the key "quiet" on one member, and then gives its client all endpoints.
func (c faultyLinks) watchOn(ctx context.Context, node int) clientv3.WatchChan {
	client, err := cluster.NewClient(c.Endpoints(node)...)
	testkit.Must(c.t, err)
	c.t.Cleanup(func() { client.Close() })
	events := client.Watch(ctx, "quiet", clientv3.WithCreatedNotify())
	<-events
	client.SetEndpoints(c.Endpoints()...)
	return events
}

// compactAndPut compacts the revision at which the watch of watchOn would resume, and then writes its key.
func (c faultyLinks) compactAndPut(client *clientv3.Client) {
	c.must(client.Put(c.ctx, "other", ""))
	put, err := client.Put(c.ctx, "other", "")
	testkit.Must(c.t, err)
	c.must(client.Compact(c.ctx, put.Header.Revision))
	c.must(client.Put(c.ctx, "quiet", ""))
}

func (c faultyLinks) expectEvent(events clientv3.WatchChan) {
	c.t.Helper()
	if r := <-events; len(r.Events) != 1 {
		c.t.Errorf("got %+v, want the event", r)
	}
}

func TestMovedWatchSurvivesCompactionOnMajority(t *testing.T) {
	c := startFaultyLinks(t)
	leader, isolated := c.Client(c.Leader()), c.Followers()[0]
	moving, plain := c.watchOn(clientv3.WithRequireLeader(c.ctx), isolated), c.watchOn(c.ctx, isolated)
	c.set(isolated, fault.Link{In: true, Out: true, Drop: 1})
	c.compactAndPut(leader)
	c.expectEvent(moving)
	c.Nodes[isolated].AwaitMetric("etcd_debugging_mvcc_watcher_total", func(watchers float64) bool { return watchers == 1 })
	c.set(isolated)
	c.expectEvent(plain)
}

func TestNoRedirectsWithoutQuorum(t *testing.T) {
	c := startFaultyLinks(t)
	survivor := c.Client(0)
	events := survivor.Watch(clientv3.WithRequireLeader(c.ctx), "k", clientv3.WithCreatedNotify())
	<-events
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	if r := <-events; !errors.Is(r.Err(), rpctypes.ErrNoLeader) {
		t.Errorf("the watch ended with %v", r.Err())
	}
	ctx, cancel := context.WithTimeout(c.ctx, time.Second)
	defer cancel()
	_, err := survivor.Put(ctx, "k", "")
	if count, ok := c.Nodes[0].Metric("quorumkv_client_redirects_total"); !ok || count > 0 || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("after %v redirects, a put ended with %v", count, err)
	}
}

func TestFollowerAcceptsPutAfterDisarm(t *testing.T) {
	c := startFaultyLinks(t)
	leader, lagging := c.Client(c.Leader()), c.Followers()[0]
	follower := c.Client(lagging)
	c.set(lagging, fault.Link{In: true, Delay: 30 * time.Millisecond})
	alarms := pb.NewMaintenanceClient(leader.ActiveConnection())
	for range 3 {
		c.must(alarms.Alarm(c.ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 123, Alarm: pb.AlarmType_NOSPACE}))
		if _, err := follower.Put(c.ctx, "k", ""); !errors.Is(err, rpctypes.ErrNoSpace) {
			t.Fatalf("a put during the alarm ended with %v", err)
		}
		c.must(alarms.Alarm(c.ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: 123, Alarm: pb.AlarmType_NOSPACE}))
		c.must(follower.Put(c.ctx, "k", ""))
	}
}
