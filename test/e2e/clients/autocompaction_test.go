package clients

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestAutoCompactionBesideKubernetes: an API server and the cluster compact the same history, each now before and now behind the
// other, and neither disturbs the other. The cluster goes on when its leader is replaced.
func TestAutoCompactionBesideKubernetes(t *testing.T) {
	c := cluster.Start(t, cluster.Config{InMemory: true, Flags: []string{"--auto-compaction-retention=1s"}})
	ctx := within(t, 2*time.Minute)
	k := newClient(t, c, -1)
	const rounds = 4
	for round := range int64(rounds) {
		if round == rounds/2 {
			replaceLeader(t, c)
		}
		var revision int64
		persist(ctx, t, "win the election to compact", func(ctx context.Context) error {
			won, err := k.Txn(ctx).If(clientv3.Compare(clientv3.Version("compact_rev_key"), "=", round)).
				Then(clientv3.OpPut("compact_rev_key", fmt.Sprint(revision))).Else(clientv3.OpGet("compact_rev_key")).Commit()
			if err == nil {
				revision = won.Header.Revision
			}
			return err
		})
		if round%2 == 0 { // the cluster is first
			awaitCompacted(ctx, t, k)
			if _, err := k.Compact(ctx, revision); !errors.Is(err, rpctypes.ErrCompacted) {
				t.Errorf("compact at %d, where the cluster has compacted: %v", revision, err)
			}
		} else if _, err := k.Compact(ctx, revision); err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
			t.Errorf("compact at %d: %v", revision, err)
		}
	}
	awaitCompacted(ctx, t, k) // and so the last one: nobody writes any more
	got, err := k.Get(ctx, "compact_rev_key")
	if err != nil || len(got.Kvs) != 1 || got.Kvs[0].Version != rounds {
		t.Errorf("the key of the API servers: %v, %v", got, err)
	}
	c.AwaitEqual()
}

// awaitCompacted writes once, and waits until the history before that is gone.
func awaitCompacted(ctx context.Context, t *testing.T, c *clientv3.Client) {
	t.Helper()
	persist(ctx, t, "wait for a compaction", func(ctx context.Context) error {
		put, err := c.Put(ctx, "busy", "x")
		for err == nil {
			_, err = c.Get(ctx, "busy", clientv3.WithRev(put.Header.Revision-1))
		}
		if errors.Is(err, rpctypes.ErrCompacted) {
			return nil
		}
		return err
	})
}
