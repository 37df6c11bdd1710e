package server

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// kvServer is etcdserverpb.KV: it checks the form of a request, sends writes through the log and reads to a view, and
// completes the answer's header. It holds no state, and starts nothing that outlives a call. gRPC calls it through
// kvService, which gives each response a memory reservation.
type kvServer struct {
	*api
	pb.UnsafeKVServer // a method missing here is a compile error
}

func (k *kvServer) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	return k.put(ctx, r, nil)
}

func (k *kvServer) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	return k.deleteRange(ctx, r, nil)
}

func (k *kvServer) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	return k.txn(ctx, r, nil)
}

func (k *kvServer) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	return k.readRange(ctx, r, nil)
}

func (k *kvServer) put(ctx context.Context, r *pb.PutRequest, mem *responseMemory) (*pb.PutResponse, error) {
	if err := checkPut(r); err != nil {
		return nil, err
	}
	resp, err := k.write(ctx, &pb.InternalRaftRequest{Put: r}, &k.metrics.Put, mem)
	if err != nil {
		return nil, toStatus(err)
	}
	resp.Put.Header = k.header.fill(resp.Put.Header)
	return resp.Put, nil
}

func (k *kvServer) deleteRange(ctx context.Context, r *pb.DeleteRangeRequest, mem *responseMemory) (*pb.DeleteRangeResponse, error) {
	if err := checkDelete(r); err != nil {
		return nil, err
	}
	resp, err := k.write(ctx, &pb.InternalRaftRequest{DeleteRange: r}, &k.metrics.DeleteRange, mem)
	if err != nil {
		return nil, toStatus(err)
	}
	resp.DeleteRange.Header = k.header.fill(resp.DeleteRange.Header)
	return resp.DeleteRange, nil
}

// txn sends a transaction that may write through the log, whatever its compares will say. One that only reads is
// answered from a view, like a Range.
func (k *kvServer) txn(ctx context.Context, r *pb.TxnRequest, mem *responseMemory) (*pb.TxnResponse, error) {
	if err := checkTxn(r, k.limits.TxnOps); err != nil {
		return nil, err
	}
	resp, err := k.runTxn(ctx, r, mem)
	if err != nil {
		return nil, toStatus(err)
	}
	resp.Header = k.header.fill(resp.Header)
	return resp, nil
}

func (k *kvServer) runTxn(ctx context.Context, r *pb.TxnRequest, mem *responseMemory) (*pb.TxnResponse, error) {
	if !apply.TxnIsReadOnly(r) {
		resp, err := k.write(ctx, &pb.InternalRaftRequest{Txn: r}, &k.metrics.Txn, mem)
		return resp.Txn, err
	}
	resp, err := readView(ctx, k.api, apply.TxnIsSerializable(r), &k.metrics.ReadOnlyTxn, r,
		func(ctx context.Context, v *apply.View) (*pb.TxnResponse, error) {
			if err := mem.coverRead(ctx, v.KV, r); err != nil {
				return nil, err
			}
			return apply.Txn(v.KV, r)
		})
	k.metrics.Ranges.Add(uint64(len(resp.GetResponses())))
	return resp, err
}

func (k *kvServer) readRange(ctx context.Context, r *pb.RangeRequest, mem *responseMemory) (*pb.RangeResponse, error) {
	if err := checkRange(r); err != nil {
		return nil, err
	}
	k.metrics.Ranges.Add(1)
	resp, err := readView(ctx, k.api, r.Serializable, &k.metrics.Range, r,
		func(ctx context.Context, v *apply.View) (*pb.RangeResponse, error) {
			if err := mem.coverRead(ctx, v.KV, r); err != nil {
				return nil, err
			}
			return apply.Range(v.KV, r)
		})
	if err != nil {
		return nil, toStatus(err)
	}
	resp.Header = k.header.fill(resp.Header)
	return resp, nil
}

// Compact returns once the history is out of reach for clients. With r.Physical it also waits until this member, and no
// other, has deleted it.
func (k *kvServer) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	resp, err := k.propose(ctx, &pb.InternalRaftRequest{Compaction: r}, &k.metrics.Compaction)
	if err != nil {
		return nil, toStatus(err)
	}
	resp.Compaction.Header = k.header.fill(resp.Compaction.Header)
	return resp.Compaction, nil
}
