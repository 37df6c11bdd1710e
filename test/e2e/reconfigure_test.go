package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestReconfigure has the cases of integration/cluster_test.go in which members come and go: see clusterapi_test.go.
func TestReconfigure(t *testing.T) {
	t.Parallel()
	changes := []string{lenient}
	for _, tt := range []struct {
		name  string
		nodes int
		flags []string
		story func(*testing.T, *cluster.Cluster)
	}{
		{"DoubleClusterSizeOf1", 1, changes, func(t *testing.T, c *cluster.Cluster) { enter(t, c) }},
		{"DoubleClusterSizeOf3", 3, changes, func(t *testing.T, c *cluster.Cluster) {
			for range 3 {
				enter(t, c)
			}
		}},
		{"DecreaseClusterSizeOf3", 3, changes, shrinkToOne},
		{"DecreaseClusterSizeOf5", 5, changes, shrinkToOne},
		{"AddMemberAfterClusterFullRotation", 3, changes, func(t *testing.T, c *cluster.Cluster) {
			for range 3 {
				quit(t, c, 1)
				enter(t, c)
			}
			enter(t, c)
		}},
		{"Issue2681", 5, changes, replaceLast}, // a member is removed, and another one added at once
		{"Issue2746", 5, []string{lenient, "--snapshot-count=10"}, replaceAfterSnapshot},
		{"Issue2746WithThree", 3, []string{lenient, "--snapshot-count=10"}, replaceAfterSnapshot},
		{"Issue2904", 2, changes, removeStopped},
		{"Issue3699", 3, changes, missedByLeader},
		{"RejectUnhealthyRemove", 5, nil, keepQuorum},
		{"RestartRemoved", 1, changes, func(t *testing.T, c *cluster.Cluster) {
			enter(t, c)
			removed := quit(t, c, 0)
			begin := time.Now()
			removed.Start()
			removed.AwaitExit(begin, exitPatience)
		}},
		{"LearnerPromoted", 3, changes, func(t *testing.T, c *cluster.Cluster) { // MemberPromote of integration/clientv3
			client := c.Client(c.Followers()[0]) // which has to ask the leader
			_, id := enterBy(t, c, client.MemberAddAsLearner)
			promote(t, client, id)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel() // much of it is waiting
			c := cluster.Start(t, cluster.Config{Nodes: tt.nodes, Flags: tt.flags})
			tt.story(t, c)
			progress(t, c)
		})
	}
}

// enter adds a voter and starts it.
func enter(t *testing.T, c *cluster.Cluster) (n *cluster.Node, id uint64) {
	t.Helper()
	return enterBy(t, c, c.Client(0).MemberAdd)
}

// enterBy adds a member with a call, and starts it. A change that etcd proposes while the one before is not applied is lost, and never
// answered.
func enterBy(t *testing.T, c *cluster.Cluster, add func(context.Context, []string) (*clientv3.MemberAddResponse, error)) (n *cluster.Node, id uint64) {
	t.Helper()
	n = c.Add()
	if !succeeds(t, true, func(ctx context.Context) error {
		_, err := add(ctx, []string{n.PeerURL()})
		if errors.Is(err, rpctypes.ErrPeerURLExist) { // an attempt before was carried out and not answered
			return nil
		}
		return err
	}) {
		t.Fatalf("%s is not added", n.Name)
	}
	startAdded(c, n)
	status, err := c.Status(len(c.Nodes) - 1)
	if err != nil {
		t.Fatalf("status of %s: %v", n.Name, err)
	}
	return n, status.Header.MemberId
}

// startAdded starts a node that was added, with all others in its flags.
func startAdded(c *cluster.Cluster, n *cluster.Node) {
	var all []string
	for _, other := range c.Nodes {
		all = append(all, other.Name+"="+other.PeerURL())
	}
	n.Set("--initial-cluster="+strings.Join(all, ","), "--initial-cluster-state=existing")
	n.Start()
	n.AwaitReady()
}

// quit removes a member through another one, and waits for its end.
func quit(t *testing.T, c *cluster.Cluster, i int) *cluster.Node {
	t.Helper()
	n, ids := c.Nodes[i], c.MemberIDs()
	c.Nodes = slices.Delete(c.Nodes, i, i+1)
	removeSoon(t, c.Client(0), ids[i])
	n.AwaitExit(time.Now(), exitPatience)
	return n
}

// removeSoon removes a member. An election may be under way.
func removeSoon(t *testing.T, client *clientv3.Client, id uint64) {
	t.Helper()
	if !succeeds(t, true, func(ctx context.Context) error {
		_, err := client.MemberRemove(ctx, id)
		if errors.Is(err, rpctypes.ErrMemberNotFound) { // an attempt before was carried out and not answered
			return nil
		}
		return err
	}) {
		t.Fatalf("member %x cannot be removed", id)
	}
}

// progress: what was written through the first node is read through all.
func progress(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	key := fmt.Sprintf("progress-%d", time.Now().UnixNano())
	if !succeeds(t, true, func(ctx context.Context) error {
		_, err := c.Client(0).Put(ctx, key, "value")
		return err
	}) {
		t.Fatal("no write succeeds")
	}
	for i, n := range c.Nodes {
		if !succeeds(t, true, func(ctx context.Context) error {
			got, err := c.Client(i).Get(ctx, key)
			if err == nil && len(got.Kvs) != 1 {
				t.Errorf("%s does not have the newest key", n.Name)
			}
			return err
		}) {
			t.Errorf("%s answers no read", n.Name)
		}
	}
}

func shrinkToOne(t *testing.T, c *cluster.Cluster) {
	for len(c.Nodes) > 1 {
		quit(t, c, len(c.Nodes)-1)
		progress(t, c)
	}
}

func replaceLast(t *testing.T, c *cluster.Cluster) {
	quit(t, c, len(c.Nodes)-1)
	enter(t, c)
}

func replaceAfterSnapshot(t *testing.T, c *cluster.Cluster) {
	for range 20 {
		progress(t, c)
	}
	replaceLast(t, c)
}

// removeStopped removes a member that was started, and stopped again. When it comes back it has to end.
func removeStopped(t *testing.T, c *cluster.Cluster) {
	n, id := enter(t, c)
	n.Stop()
	c.Nodes = c.Nodes[:2]
	removeSoon(t, c.Client(0), id)
	begin := time.Now()
	n.Start()
	n.AwaitExit(begin, exitPatience)
	if list, err := c.Client(0).MemberList(t.Context()); err != nil || len(list.Members) != 2 {
		t.Errorf("members: %v, %v", list, err)
	}
}

// missedByLeader: a member comes back to a leader that it has never heard of.
func missedByLeader(t *testing.T, c *cluster.Cluster) {
	away := c.Nodes[2]
	away.Stop()
	n, id := enter(t, c)
	if !c.Program.IsEtcd() { // where it votes already
		promote(t, c.Client(0), id)
	}
	if !succeeds(t, true, func(ctx context.Context) error {
		_, err := c.Client(c.Leader()).MoveLeader(ctx, id)
		return err
	}) {
		t.Fatalf("%s does not become the leader", n.Name)
	}
	away.Restart()
}

// keepQuorum: two of five members are down. A third one cannot be removed, but one of the two can; and when the other one is back, so can it.
func keepQuorum(t *testing.T, c *cluster.Cluster) {
	ids := c.MemberIDs()
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	leader := c.Leader()
	living := leader%4 + 1 // another one
	for living == leader || living < 2 {
		living = living%4 + 1
	}
	testkit.Eventually(t, "the removal of a live member is refused", func() bool {
		_, err := c.Client(leader).MemberRemove(t.Context(), ids[living])
		if err == nil {
			t.Fatal("a live member was removed, and two of four are no quorum")
		}
		return errors.Is(err, rpctypes.ErrUnhealthy)
	})
	removeSoon(t, c.Client(leader), ids[0])
	c.Nodes[1].Restart()
	removeSoon(t, c.Client(leader), ids[1])
	c.Nodes = c.Nodes[2:]
}

// promote promotes a learner as soon as it is ready.
func promote(t *testing.T, client *clientv3.Client, id uint64) {
	t.Helper()
	if !succeeds(t, true, func(ctx context.Context) error {
		_, err := client.MemberPromote(ctx, id)
		if errors.Is(err, rpctypes.ErrMemberNotLearner) { // an attempt before was carried out and not answered
			return nil
		}
		return err
	}) {
		t.Fatalf("learner %x is never promoted", id)
	}
}
