package e2e

import (
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestLostMajorityIsNoNewCluster: with --initial-cluster-state=auto, members without data found a cluster only if all are without. Two of three
// that lost their disks wait while the third is away, and when it is back: it may have writes that nobody else has any more.
func TestLostMajorityIsNoNewCluster(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Flags: []string{"--initial-cluster-state=auto", "--replace"}})
	put(t, c, "key", "value")
	if _, err := c.Client(0).Get(t.Context(), "key"); err != nil { // it has the write too, which the others may have acknowledged without it
		t.Fatal(err)
	}
	c.StopAll()
	kept, lost := c.Nodes[0], c.Nodes[1:]
	for _, n := range lost {
		n.Wipe()
		n.Start()
	}
	for _, n := range lost {
		if _, ok := n.AwaitLog(kept.PeerURL()+": dial tcp", exitPatience); !ok {
			t.Errorf("%s does not say that it waits for %s", n.Name, kept.Name)
		}
	}
	kept.Start()
	for _, n := range lost {
		if _, ok := n.AwaitLog(kept.PeerURL()+": it has no working quorum", memberPatience); !ok {
			t.Errorf("%s does not say that the cluster has lost its majority", n.Name)
		}
	}
	if got, err := c.Client(0).Get(apiext.WithInspection(t.Context()), "key", clientv3.WithSerializable()); err != nil || len(got.Kvs) != 1 {
		t.Errorf("the member that is left has %v, %v", got, err)
	}
}
