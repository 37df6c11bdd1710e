package e2e

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// In each cluster, the first member runs a different build than the other two.
func TestLeaderIsReplacedInAMixedCluster(t *testing.T) {
	t.Parallel()
	old, current := previousRelease(t).Server, cluster.QuorumKV(t)
	for name, builds := range map[string][]cluster.Program{"old majority": {current, old, old}, "new majority": {old, current, current}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := cluster.New(t, cluster.Config{InMemory: true, Flags: []string{"--enable-drills", "--drills-token=" + doctorToken}})
			for i, n := range c.Nodes {
				n.Use(builds[i])
			}
			c.StartAll()
			for leader, n := range c.Nodes[:2] {
				disk := func(d fault.Disk) func() {
					return func() {
						testkit.Must(t, admin.SetFaults(t.Context(), c.Client(leader).ActiveConnection(), doctorToken, fault.Rules{Disk: d}, fault.MaxTTL))
					}
				}
				replace := func(condition string, inject, heal func()) {
					makeLeader(t, c, leader)
					t.Logf("the leader %s is %s", n.Name, condition)
					inject()
					start := time.Now()
					awaitHandover(t, c, leader)
					timelimit.Check(t, "replacing a "+condition+" leader", time.Since(start), 6*time.Second)
					heal()
					awaitLowSpace(t, c, n, false)
					c.AwaitEqual()
				}
				replace("full", disk(fault.DiskFull), disk(fault.DiskWell))
				replace("stalled", disk(fault.DiskStall), disk(fault.DiskWell))
				replace("frozen", n.Pause, n.Continue)
			}
		})
	}
}

func makeLeader(t *testing.T, c *cluster.Cluster, node int) {
	t.Helper()
	id := c.MemberIDs()[node]
	testkit.Eventually(t, c.Nodes[node].Name+" leads", func() bool {
		leader := c.Leader()
		if leader != node {
			_, _ = c.Client(leader).MoveLeader(t.Context(), id) // a failure is retried
		}
		return leader == node
	})
}

// awaitHandover writes through a follower until a put succeeds under another leader. No put may be rejected for lack of space.
func awaitHandover(t *testing.T, c *cluster.Cluster, leader int) {
	t.Helper()
	follower := c.Client((leader + 1) % len(c.Nodes))
	testkit.Eventually(t, "a put succeeds under the successor of "+c.Nodes[leader].Name, func() bool {
		replaced := c.Leader() != leader
		ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
		defer cancel()
		_, err := follower.Put(ctx, "full/handover", "v")
		if errors.Is(err, rpctypes.ErrNoSpace) {
			t.Fatalf("a put was rejected although the other members have space: %v", err)
		}
		return replaced && err == nil
	})
}
