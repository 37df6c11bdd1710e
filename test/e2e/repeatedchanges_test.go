package e2e

import (
	"context"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestRestartAfterTwoDeletions compacts at a transaction that deletes a key twice. As in etcd, a range without an upper bound passes
// the check for duplicate keys. The compaction removes the put between the two tombstones.
func TestRestartAfterTwoDeletions(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	client := c.Client(c.Leader())
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	put, deleteAll := clientv3.OpPut("k", "v"), clientv3.OpDelete("a", clientv3.WithFromKey())
	_, err := client.Do(ctx, put)
	testkit.Must(t, err)
	txn, err := client.Txn(ctx).Then(deleteAll, put, deleteAll).Commit()
	testkit.Must(t, err)
	_, err = client.Compact(ctx, txn.Header.Revision, clientv3.WithCompactPhysical())
	testkit.Must(t, err)

	c.StopAll()
	c.StartAll()
	// The member starts in either case, because it can rebuild so young a state from its WAL.
	if log := strings.Join(c.Nodes[0].Log(100), "\n"); strings.Contains(log, backend.ErrDamaged.Error()) {
		t.Error("the member reported its intact state as damaged")
	}
	if revision := c.AwaitEqual(); revision != txn.Header.Revision {
		t.Errorf("revision %d after the restart, want %d", revision, txn.Header.Revision)
	}
}
