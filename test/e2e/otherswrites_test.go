package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestOthersWrites writes through one node and at once reads from another what there is at the revision of the write, which
// that node may not have yet. An etcd then speaks of a future revision.
func TestOthersWrites(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{})
	if c.Program.IsEtcd() {
		t.Skip("etcd does not wait for what it lacks")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	clients := make([]*clientv3.Client, len(c.Nodes))
	for i := range clients {
		clients[i] = c.Client(i)
	}
	for round := range 300 {
		want := fmt.Sprint(round)
		written, err := clients[round%len(clients)].Put(ctx, "others", want)
		if err != nil {
			t.Fatalf("round %d: put: %v", round, err)
		}
		at := clientv3.WithRev(written.Header.Revision)
		read, err := clients[(round+1+round%2)%len(clients)].Get(ctx, "others", clientv3.WithSerializable(), at)
		if err != nil || len(read.Kvs) != 1 || string(read.Kvs[0].Value) != want {
			t.Fatalf("round %d: read at the revision of the write: %v, %v", round, read, err)
		}
	}
}
