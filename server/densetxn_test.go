package server

import (
	"runtime"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/internal/guards"
)

// comparing returns a transaction with n compares of key.
func comparing(n int, key string) *pb.TxnRequest {
	return &pb.TxnRequest{Compare: slices.Repeat([]*pb.Compare{{Key: []byte(key)}}, n)}
}

// nesting returns a transaction that has inner n times in each branch.
func nesting(n int, inner *pb.TxnRequest) *pb.TxnRequest {
	ops := slices.Repeat([]*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: inner}}}, n)
	return &pb.TxnRequest{Success: ops, Failure: ops}
}

func TestDenseTxnIsRejectedBeforeItIsDecoded(t *testing.T) {
	const elements = 100_000
	afterUnknownField := new(pb.TxnRequest)
	afterUnknownField.ProtoReflect().SetUnknown(append([]byte{15<<3 | 5, 0, 0, 0, 0}, required(proto.Marshal(comparing(elements, "")))(t)...))
	for name, c := range map[string]struct {
		txn   *pb.TxnRequest
		guard guards.Guard
	}{
		"flat":                   {comparing(elements, ""), guards.TxnOps},
		"nested":                 {nesting(1, comparing(elements/2, "")), guards.TxnOps},
		"after an unknown field": {afterUnknownField, guards.TxnOps},
		"short lists":            {nesting(25, nesting(25, comparing(elements/50/50, ""))), guards.RequestMemory},
	} {
		t.Run(name, func(t *testing.T) {
			r := newGuardRig(t)
			r.api.requests.Available = func(int64) int64 { return 0 }
			kv := r.kv()
			required(kv.Txn(t.Context(), comparing(1, "k")))(t)

			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := kv.Txn(t.Context(), c.txn)
			runtime.ReadMemStats(&after)
			if allocations := after.Mallocs - before.Mallocs; allocations > elements/2 {
				t.Errorf("the call took %d allocations, so the transaction was decoded", allocations)
			}
			if c.guard == guards.TxnOps && rpctypes.Error(err) != rpctypes.ErrTooManyOps ||
				c.guard == guards.RequestMemory && status.Code(err) != codes.ResourceExhausted {
				t.Errorf("got %v", err)
			}
			if count := guardCounts(t, r.api)[c.guard]; count != 1 {
				t.Errorf("guard %s has acted %v times", c.guard, count)
			}
		})
	}
}

// Each of these transactions takes the whole budget, so a second or a leaked reservation would block.
func TestDenseTxnIsServedUpToTheLimit(t *testing.T) {
	r := newGuardRig(t)
	kv, half := r.kv(), int(r.api.cfg.MaxTxnOps)/2
	for range 2 {
		resp, err := kv.Txn(testContext(t), nesting(half, comparing(half, "a long key")))
		testkit.Must(t, err)
		if len(resp.Responses) != half {
			t.Errorf("got %d responses, want %d", len(resp.Responses), half)
		}
	}
	if _, err := kv.Txn(testContext(t), nesting(half, comparing(half+1, "k"))); rpctypes.Error(err) != rpctypes.ErrTooManyOps {
		t.Errorf("one more compare: got %v", err)
	}
}
