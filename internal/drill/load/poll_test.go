package load

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/drill/check"
)

// A restored cluster counts its terms from the beginning.
func TestLeadersOfTwoClusters(t *testing.T) {
	for _, c := range []struct {
		configured, second uint64 // cluster IDs
		violated           bool
	}{{7, 7, true}, {7, 8, false}, {0, 7, true}} {
		l, live := &Load{cfg: Config{Cluster: c.configured}}, check.NewLive(1)
		leads := func(cluster, member uint64) (violated bool) {
			status := &clientv3.StatusResponse{Header: &pb.ResponseHeader{ClusterId: cluster, MemberId: member}, Leader: member, RaftTerm: 2}
			return live.Poll(l.pollOf("n", status)) != nil
		}
		violated := leads(7, 1) || leads(c.second, 2) || leads(c.second, 3)
		if isReplaced := l.OtherCluster() != 0; violated != c.violated || isReplaced == c.violated {
			t.Errorf("%+v: violated: %v, other cluster: %d", c, violated, l.OtherCluster())
		}
	}
}
