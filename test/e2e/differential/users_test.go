package differential

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	userRequests = 4000
	fullUserRun  = 4000
)

// userFlags make passwords cheap.
var userFlags = []string{"--bcrypt-cost=4"}

// TestUsers runs random histories with users against etcd and QuorumKV and compares every answer.
func TestUsers(t *testing.T) {
	config := cluster.Config{User: root, Password: rootPassword, Nodes: 1, Program: cluster.Etcd(t), Flags: append(userFlags, etcdFlags...)}
	etcd := start(t, config)
	config.Nodes, config.Program, config.Flags = 3, cluster.Server(t), userFlags
	ours := start(t, config)
	r := newRunner(newPair(etcd, ours))
	r.pair.leases, r.pair.users, r.pair.etcd = true, true, ours.Program.IsEtcd()
	r.campaign(t, campaign{requests: userRequests, full: fullUserRun, extra: 40_000, wanted: wantedOfUsers,
		restarts: func(n uint64) bool { return n%10 == 1 }})
}

// The exception for transactions without a key must cover nested ones, and none that has a key anywhere.
func TestOnlyKeylessTransactionsAreExcused(t *testing.T) {
	holding := func(ops ...*pb.RequestOp) *pb.TxnRequest { return &pb.TxnRequest{Failure: ops} }
	nested := func(r *pb.TxnRequest) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}}
	}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("k")}}}
	for _, c := range []struct {
		request *pb.TxnRequest
		excused bool
	}{
		{holding(), true},
		{holding(nested(holding(nested(holding())))), true},
		{holding(put), false},
		{holding(nested(holding()), nested(holding(put))), false},
		{holding(nested(&pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte("k")}}})), false},
	} {
		if got := excuseNothing(c.request, &answer{}, &answer{failure: nameMissing}); got != c.excused {
			t.Errorf("%v is excused: %v, want %v", c.request, got, c.excused)
		}
	}
}
