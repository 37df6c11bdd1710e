package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestNewVoter relies on a member that was added as a voter as soon as it is ready, which is seconds before the leader would promote it.
// No request is retried: waiting would hide the fault.
func TestNewVoter(t *testing.T) {
	t.Parallel()
	stop := func(leader bool) func(context.Context, *testing.T, *cluster.Cluster, uint64) {
		return func(ctx context.Context, t *testing.T, c *cluster.Cluster, _ uint64) {
			stops := c.Leader()
			if !leader {
				stops = 1 - stops
			}
			c.Nodes[stops].Stop()
			if !succeeds(t, true, func(ctx context.Context) error { // an election may be under way
				_, err := c.Client(2).Put(ctx, "k", "v")
				return err
			}) {
				t.Error("two of three members run, and do not accept a write")
			}
		}
	}
	for _, tt := range []struct {
		name  string
		nodes int
		use   func(ctx context.Context, t *testing.T, c *cluster.Cluster, added uint64)
	}{
		{"MoveLeader", 1, func(ctx context.Context, t *testing.T, c *cluster.Cluster, added uint64) {
			if _, err := c.Client(0).MoveLeader(ctx, added); err != nil {
				t.Fatal(err)
			}
			if leader := c.Leader(); leader != 1 {
				t.Errorf("%s leads", c.Nodes[leader].Name)
			}
		}},
		{"RemoveOnlyOtherVoter", 1, func(ctx context.Context, t *testing.T, c *cluster.Cluster, _ uint64) {
			client := c.Client(1)
			if _, err := client.MemberRemove(ctx, c.MemberIDs()[0]); err != nil {
				t.Fatal(err)
			}
			c.Nodes[0].AwaitExit(time.Now(), exitPatience)
			if _, err := client.Put(ctx, "k", "v"); err != nil {
				t.Error(err)
			}
		}},
		{"StopLeader", 2, stop(true)},
		{"StopFollower", 2, stop(false)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := cluster.Start(t, cluster.Config{Nodes: tt.nodes, Flags: []string{lenient}})
			_, added := enter(t, c)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			tt.use(ctx, t, c, added)
		})
	}
}
