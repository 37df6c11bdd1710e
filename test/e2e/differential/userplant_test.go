package differential

import (
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// nestedUnchecked is a system that does not ask whether what is in nested transactions is permitted: root answers in place of who is refused.
type nestedUnchecked struct{ *processes }

func (n nestedUnchecked) nodes() int { return 3 } // all are the same one

func (n nestedUnchecked) ask(_, client int, request any) answer {
	a := n.processes.ask(0, client, request)
	t, ok := request.(*pb.TxnRequest)
	if !ok || !strings.HasPrefix(a.failure, "PermissionDenied") {
		return a
	}
	other := func(op *pb.RequestOp) bool { return op.GetRequestTxn() == nil }
	refused := func(c *pb.Compare) bool {
		return n.processes.ask(0, client, &pb.RangeRequest{Key: c.Key, RangeEnd: c.RangeEnd, CountOnly: true}).failure != ""
	}
	if slices.ContainsFunc(slices.Concat(t.Success, t.Failure), other) || slices.ContainsFunc(t.Compare, refused) {
		return a
	}
	n.processes.ask(0, userClients, &pb.AuthenticateRequest{Name: root, Password: rootPassword})
	return n.processes.ask(0, userClients, request)
}

// TestPlantedUsers plants a missing check between two real etcds: it has to be found, and shrunk.
func TestPlantedUsers(t *testing.T) {
	seed := testkit.Seed(t)
	config := cluster.Config{User: root, Password: rootPassword, Nodes: 1, Program: cluster.Etcd(t), Flags: append(userFlags, etcdFlags...)}
	r := newRunner(newPair(start(t, config), nestedUnchecked{start(t, config)}))
	r.pair.users, r.pair.leases = true, true
	r.findPlanted(t, seed, 3*time.Second)
}
