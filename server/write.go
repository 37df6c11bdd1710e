package server

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/server/internal/metrics"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// storedCopies is how often a new value is in memory until it is flushed: in the overlay, in the flush, and in bbolt's dirty pages.
const storedCopies = 3

// write proposes a put, a delete or a transaction. mem gets the reservation for a response that contains key-value pairs.
func (a *api) write(ctx context.Context, r *pb.InternalRaftRequest, m *metrics.Latency, mem *responseMemory) (apply.Response, error) {
	if r.Txn != nil || r.Put.GetPrevKv() || r.DeleteRange.GetPrevKv() {
		return a.writeWithReads(ctx, r, m, mem)
	}
	return a.propose(ctx, r, m)
}

// keptValueBytes is the size of the values that puts with ignore_value store again, in the branch that has more of them. A transaction
// of a few kilobytes can make every member copy hundreds of megabytes.
func keptValueBytes(v *mvcc.View, t *pb.TxnRequest) (most int64) {
	for _, ops := range [...][]*pb.RequestOp{t.GetSuccess(), t.GetFailure()} {
		bytes := int64(0)
		for _, op := range ops {
			if p := op.GetRequestPut(); p.GetIgnoreValue() {
				bytes += v.Estimate(p.GetKey(), nil, mvcc.RangeOptions{}).Bytes
			} else if nested := op.GetRequestTxn(); nested != nil {
				bytes += keptValueBytes(v, nested)
			}
		}
		most = max(most, bytes)
	}
	return most
}
