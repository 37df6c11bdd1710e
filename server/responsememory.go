package server

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/server/internal/limits"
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

// cover makes the reservation at least that large. It releases what it holds before it waits for more.
func (r *responseMemory) cover(ctx context.Context, bytes int64) (err error) {
	if bytes <= max(r.bytes, responseCopies*limits.SmallBytes) {
		return nil
	}
	r.release()
	defer timing.Of(ctx).Waited(timing.Queue, time.Now())
	if r.reservation, err = r.budget.ReserveResponse(ctx, bytes); err == nil {
		r.bytes = bytes
	}
	return err
}

// coverRead covers the response to a range or a transaction on a view.
func (r *responseMemory) coverRead(ctx context.Context, v *mvcc.View, request any) (err error) {
	var size mvcc.Size
	switch request := request.(type) {
	case *pb.RangeRequest:
		size, err = apply.RangeSize(v, request)
	case *pb.TxnRequest:
		size, err = apply.TxnSize(v, request)
	}
	if err != nil {
		return err
	}
	return r.cover(ctx, responseBytes(size))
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
	return encodedMessage{reservation.Buffer(&b)}, nil
}

// withReservation makes a call whose response may be large, and returns what gRPC is to send. bytes estimates its encoded size.
func (a *api) withReservation(ctx context.Context, bytes func(*apply.View) int64, call func() (proto.Message, error)) (any, error) {
	r := responseMemory{budget: a.responses}
	if v := a.node.View(); v != nil {
		if err := r.cover(ctx, responseCopies*bytes(v)); err != nil {
			return nil, toStatus(err)
		}
	}
	return r.seal(call())
}
