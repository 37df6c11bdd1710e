package server

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/server/internal/timing"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// A response that is not encoded as it is read is in memory twice when it is sent: as a message, and as its bytes.
const responseCopies = 2

// responseMemory is the reservation for a response that is built as a message. It is taken before anything is read or written, and ends
// with seal or release.
type responseMemory struct {
	budget      *limits.Budget
	reservation *limits.ResponseReservation // nil while the response is small
	bytes       int64
}

// covers reports whether a response of that size needs no further reservation.
func (r *responseMemory) covers(bytes int64) bool {
	return bytes <= max(r.bytes, responseCopies*limits.SmallBytes)
}

// cover makes the reservation at least that large.
func (r *responseMemory) cover(ctx context.Context, bytes int64) error {
	if r.covers(bytes) {
		return nil
	}
	return r.await(ctx, bytes)
}

// await releases the reservation, and waits for one of that size.
func (r *responseMemory) await(ctx context.Context, bytes int64) (err error) {
	r.release()
	defer timing.Of(ctx).Waited(timing.Queue, time.Now())
	if r.reservation, err = r.budget.ReserveResponse(ctx, bytes); err == nil {
		r.bytes = bytes
	}
	return err
}

// coverNow is cover for a read that runs under scheduled.
func (r *responseMemory) coverNow(ctx context.Context, bytes int64) (err error) {
	if r.covers(bytes) {
		return nil
	}
	r.release()
	if r.reservation, err = reserveNow(ctx, r.budget, bytes); err == nil {
		r.bytes = bytes
	}
	return err
}

// memoryShortage ends a read that would have to wait for the memory of its response. scheduled waits in its place.
type memoryShortage struct{ bytes int64 }

func (memoryShortage) Error() string { return limits.ErrWouldWait.Error() }

// awaitedKey is the context key of the *responseMemory that scheduled has waited for.
type awaitedKey struct{}

// reserveNow reserves memory for a read that runs under scheduled, or fails with a memoryShortage. A response may have grown a little
// during the wait, or a read of a range that grows steadily would never get its turn.
func reserveNow(ctx context.Context, budget *limits.Budget, bytes int64) (*limits.ResponseReservation, error) {
	const growthDivisor = 16
	if awaited, ok := ctx.Value(awaitedKey{}).(*responseMemory); ok {
		if reservation := awaited.reservation; bytes <= awaited.bytes+awaited.bytes/growthDivisor {
			awaited.reservation, awaited.bytes = nil, 0
			return reservation, nil
		}
		awaited.release()
	}
	reservation, err := budget.ReserveResponseNow(ctx, bytes)
	if errors.Is(err, limits.ErrWouldWait) {
		err = memoryShortage{bytes}
	}
	return reservation, err
}

// coverRead covers the response to a range or a transaction on a view, as coverNow does.
func (r *responseMemory) coverRead(ctx context.Context, v *mvcc.View, request any) (err error) {
	var size mvcc.Size
	switch request := request.(type) {
	case *pb.RangeRequest:
		size, err = apply.RangeSize(v, request)
	case *pb.TxnRequest:
		size, err = r.txnSize(ctx, v, request)
	}
	if err != nil {
		return err
	}
	return r.coverNow(ctx, responseBytes(size))
}

// responseBytes is the memory for building a result and then encoding it. Each pair has a tag and a length in front of it.
func responseBytes(s mvcc.Size) int64 {
	const framingBytes = 5
	return s.Memory + s.Encoded + framingBytes*int64(s.Pairs)
}

func (r *responseMemory) release() {
	if r.reservation != nil {
		r.reservation.Release()
	}
	r.reservation, r.bytes = nil, 0
}

// seal ends the reservation, and returns what gRPC is to send. A large response is encoded, and holds only the memory of its bytes
// until the client has read them.
func (r *responseMemory) seal(resp proto.Message, err error) (any, error) {
	defer r.release()
	switch {
	case err != nil:
		return nil, err
	case r.reservation == nil:
		return resp, nil
	}
	size := proto.Size(resp)
	if size <= limits.SmallBytes {
		return resp, nil
	}
	b, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(make([]byte, 0, size), resp)
	if err != nil {
		return nil, err
	}
	reservation := r.reservation
	r.reservation = nil
	reservation.ShrinkTo(int64(size))
	return rpc.Encoded(reservation.Track(mem.BufferSlice{reservation.Buffer(&b)})), nil
}
