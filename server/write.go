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

// smallKeptBytes is the memory up to which a write with ignore_value needs no reservation. It is less than for a request, because
// thousands of such writes can be in flight.
const smallKeptBytes = 8 << 10

// write proposes a put, a delete or a transaction. mem gets the reservation for a response that contains key-value pairs.
func (a *api) write(ctx context.Context, r *pb.InternalRaftRequest, m *metrics.Latency, mem *responseMemory) (apply.Response, error) {
	if bytes := a.keptMemory(r); bytes > smallKeptBytes {
		kept, err := a.keptValues.Reserve(ctx, bytes)
		if err != nil {
			return apply.Response{}, err
		}
		defer kept.Release()
	}
	if r.Txn != nil || r.Put.GetPrevKv() || r.DeleteRange.GetPrevKv() {
		return a.writeWithReads(ctx, r, m, mem)
	}
	return a.propose(ctx, r, m)
}

// keptMemory estimates the memory for the values that a write with ignore_value stores again. A request of a few bytes can make every
// member copy a large value. Such writes wait here, because in the Raft log they would delay all later writes.
func (a *api) keptMemory(r *pb.InternalRaftRequest) int64 {
	if r.Txn == nil && !r.Put.GetIgnoreValue() {
		return 0
	}
	v := a.node.View()
	if v == nil {
		return 0
	}
	return storedCopies * (keptValueBytes(v.KV, r.Put) + txnKeptValueBytes(v.KV, r.Txn))
}

// keptValueBytes is the size of the value that a put with ignore_value stores again. p may be nil.
func keptValueBytes(v *mvcc.View, p *pb.PutRequest) int64 {
	if !p.GetIgnoreValue() {
		return 0
	}
	return v.Estimate(p.GetKey(), nil, mvcc.RangeOptions{}).Bytes
}

// txnKeptValueBytes sums keptValueBytes over the branch that keeps more. t may be nil.
func txnKeptValueBytes(v *mvcc.View, t *pb.TxnRequest) (most int64) {
	for _, ops := range [...][]*pb.RequestOp{t.GetSuccess(), t.GetFailure()} {
		bytes := int64(0)
		for _, op := range ops {
			bytes += keptValueBytes(v, op.GetRequestPut())
			if nested := op.GetRequestTxn(); nested != nil {
				bytes += txnKeptValueBytes(v, nested)
			}
		}
		most = max(most, bytes)
	}
	return most
}
