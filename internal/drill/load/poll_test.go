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

func TestMembersAreKnownByID(t *testing.T) {
	const replacement = 9
	for id, want := range map[uint64]string{1: "n1", 2: "n2", replacement: "n1"} {
		misrouted := false
		l := &Load{cfg: Config{Targets: []Target{{Name: "n1", ID: 1}, {Name: "n2", ID: 2}}, Misrouted: func(error) { misrouted = true }}}
		header := &pb.ResponseHeader{MemberId: id}
		poll := l.pollOf("n1", &clientv3.StatusResponse{Header: header, Leader: id})
		if got := l.Responder("n1", header); got != want || misrouted != (want != "n1") || misrouted != (poll.Leader == 0) {
			t.Errorf("ID %d at the endpoint of n1: responder %s, misrouted = %t, %+v", id, got, misrouted, poll)
		}
	}
}
