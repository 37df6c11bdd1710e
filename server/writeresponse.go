package server

import (
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/metrics"
	"github.com/quorumkv/quorumkv/server/internal/timing"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// responseReadBytes is how much one apply reads for the responses of writes. Their callers read the rest.
const responseReadBytes = 16 << 20

// memoryRetryDelay is the pause after the queue for the response budget has overflowed.
const memoryRetryDelay = 100 * time.Millisecond

// writeWithReads proposes a transaction, or a put or a delete with prev_kv, and returns its complete response. It first reserves the memory
// for ranges and previous pairs, so a write whose response cannot fit is refused before it reaches the Raft log.
func (a *api) writeWithReads(
	ctx context.Context, r *pb.InternalRaftRequest, m *metrics.Latency, mem *responseMemory,
) (apply.Response, error) {
	var reads any
	switch {
	case r.Txn != nil:
		reads = r.Txn
	case r.Put != nil:
		reads = &pb.RangeRequest{Key: r.Put.Key}
	default:
		reads = &pb.RangeRequest{Key: r.DeleteRange.Key, RangeEnd: r.DeleteRange.RangeEnd}
	}
	if v := a.node.View(); v != nil {
		var measuring mvcc.Cost
		if r.Txn == nil {
			measuring.Keys = costOf(v.KV, reads).Keys
		} else if hasKeyRange(r.Txn) {
			// A branch that the apply lane would read at once is reserved even if it is unlikely, because the lane cannot wait for memory.
			likely, cost := likelyReads(v.KV, r.Txn, responseReadBytes)
			reads, measuring.Keys = likely, cost.Keys
		}
		_, err := scheduled(ctx, a, v, measuring, func(ctx context.Context, v *apply.View) (struct{}, error) {
			return struct{}{}, mem.coverRead(ctx, v.KV, reads)
		})
		if err != nil {
			return apply.Response{}, err
		}
	}
	resp, err := a.propose(ctx, r, m)
	if err != nil {
		return apply.Response{}, err
	}
	if err := a.reportDamage(completeResponse(ctx, resp, mem)); err != nil {
		a.reportRejection(ctx, err)
		// The code must not be one after which a client repeats the write, or assumes that it had no effect.
		return apply.Response{}, status.Errorf(codes.Unknown, "etcdserver: the write was applied at revision %d, but its response "+
			"could not be read (%s): do not repeat the write; read the keys with a range request", resp.Revision, status.Convert(err).Message())
	}
	return resp, nil
}

// hasKeyRange reports whether a transaction may compare, read or delete more than single keys. Most do not, and need no estimate.
func hasKeyRange(t *pb.TxnRequest) bool {
	compares := func(c *pb.Compare) bool { return len(c.GetRangeEnd()) > 0 }
	reads := func(op *pb.RequestOp) bool {
		return len(op.GetRequestRange().GetRangeEnd()) > 0 || len(op.GetRequestDeleteRange().GetRangeEnd()) > 0 || op.GetRequestTxn() != nil
	}
	return slices.ContainsFunc(t.Compare, compares) || slices.ContainsFunc(t.Success, reads) || slices.ContainsFunc(t.Failure, reads)
}

// completeResponse runs the reads that the apply lane has deferred. The write saw a later state than its reservation did. If the
// response has outgrown the reservation by more than a quarter, it waits for memory for as long as the client does.
func completeResponse(ctx context.Context, resp apply.Response, mem *responseMemory) error {
	need := responseCopies * int64(proto.Size(resp.Txn)+proto.Size(resp.DeleteRange)+proto.Size(resp.Put))
	if resp.Deferred != nil {
		need += responseBytes(resp.Deferred.Size())
	}
	for need > mem.bytes+mem.bytes/4 {
		err := mem.cover(ctx, need)
		if err == nil {
			break
		}
		if _, never := errors.AsType[*limits.TooLargeError](err); never || limits.Backoff(ctx, memoryRetryDelay) != nil {
			return err
		}
	}
	if resp.Deferred == nil {
		return nil
	}
	timing.Of(ctx).Enter(timing.Apply)
	return resp.Deferred.Complete()
}
