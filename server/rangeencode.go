package server

import (
	"context"
	"encoding/binary"
	"unsafe"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/internal/wire/buffers"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Most ranges want pairs in key order, as they are stored or without their values. They are read into the buffers that gRPC
// sends, which go back to the pool piece by piece: a large response is in memory once, without a struct for each key, and only until it
// is on the wire.

// Fields of RangeResponse.
const (
	fieldKvs   = protowire.Number(2)
	fieldMore  = protowire.Number(3)
	fieldCount = protowire.Number(4)
)

// Sizes of the buffers: the first one takes a small response. A pair that is larger has one of its own size.
const (
	firstRangeBuffer = 4 << 10
	rangeBuffer      = 32 << 10
)

// decodedPairBytes is the struct into which the JSON gateway decodes a pair. The field names of its JSON take about as much, and
// limits.InProcessCopies covers them.
const decodedPairBytes = int64(unsafe.Sizeof(mvccpb.KeyValue{}))

// sortedPairBytes bounds the memory that a sort needs for each pair.
const sortedPairBytes = 256

// rangeEncoder encodes a RangeResponse for kvServer.encodedRange. It is closed with finish or free.
type rangeEncoder struct {
	full mem.BufferSlice
	last *[]byte // what is being filled

	// What reserve needs once the response is large. A closure instead would cost each range an allocation.
	api     *api
	ctx     context.Context
	view    *apply.View
	request *pb.RangeRequest

	pairs       int // their bytes
	reservation *limits.ResponseReservation
	refused     error
}

// append calls f with a buffer that has space for that many more bytes. f appends to the buffer.
func (c *rangeEncoder) append(bytes int, f func(b []byte) []byte) {
	if c.last == nil || cap(*c.last)-len(*c.last) < bytes {
		c.grow(bytes)
	}
	*c.last = f(*c.last)
}

// grow starts a new buffer.
func (c *rangeEncoder) grow(bytes int) {
	size := max(rangeBuffer, bytes)
	if c.last == nil && bytes <= firstRangeBuffer {
		size = firstRangeBuffer
	}
	c.put()
	c.last = buffers.Pool.Get(size)
	*c.last = (*c.last)[:0]
}

// put hands the last buffer over.
func (c *rangeEncoder) put() {
	switch {
	case c.last == nil:
		return
	case c.reservation != nil:
		c.full = append(c.full, c.reservation.Buffer(c.last))
	default:
		c.full = append(c.full, mem.NewBuffer(c.last, buffers.Pool))
	}
	c.last = nil
}

// pair returns the space for an encoded pair of that size, or nil if the memory for the response was refused.
func (c *rangeEncoder) pair(size int) (space []byte) {
	if c.pairs += size; c.pairs > limits.SmallBytes && c.reservation == nil {
		if c.reservation, c.refused = c.reserve(); c.refused != nil {
			return nil
		}
	}
	c.append(protowire.SizeTag(fieldKvs)+protowire.SizeBytes(size), func(b []byte) []byte {
		b = protowire.AppendTag(b, fieldKvs, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(size))
		space = b[len(b) : len(b)+size : len(b)+size]
		return b[:len(b)+size]
	})
	return space
}

// header comes first.
func (c *rangeEncoder) header(h *pb.ResponseHeader) {
	header := rpc.EncodeHeader(h)
	c.append(len(header), func(b []byte) []byte { return append(b, header...) })
}

// finish adds what follows the pairs.
func (c *rangeEncoder) finish(more bool, count int64) rpc.Encoded {
	const most = 2 + 1 + binary.MaxVarintLen64
	c.append(most, func(b []byte) []byte {
		b = rpc.AppendVarint(b, fieldMore, protowire.EncodeBool(more))
		return rpc.AppendVarint(b, fieldCount, uint64(count))
	})
	c.put()
	if c.reservation != nil {
		c.full = c.reservation.Track(c.full)
	}
	return rpc.Encoded(c.full)
}

// free gives all buffers back.
func (c *rangeEncoder) free() {
	c.put()
	c.full.Free()
	if c.reservation != nil {
		c.reservation.Release()
	}
}

// reserveForSort reserves the memory of a large sorted range at once, because the sort needs its part before the first pair is encoded.
func (c *rangeEncoder) reserveForSort() (err error) {
	if c.request.SortTarget != pb.RangeRequest_KEY && costOf(c.view.KV, c.request).Keys*sortedPairBytes > limits.SmallBytes {
		c.reservation, err = c.reserve()
	}
	return err
}

// reserve reserves the memory of the whole response: all buffers that its pairs will take.
func (c *rangeEncoder) reserve() (*limits.ResponseReservation, error) {
	left, bytes := 0, int64(0) // left in the last buffer
	perPair := int64(0)
	if c.api.callers.InProcess(c.ctx) {
		perPair = decodedPairBytes
	}
	if c.request.SortTarget != pb.RangeRequest_KEY {
		perPair += sortedPairBytes
	}
	err := apply.RangeSizes(c.view.KV, c.request, func(size int) {
		size = protowire.SizeTag(fieldKvs) + protowire.SizeBytes(size)
		if left < size {
			left = buffers.Size(max(rangeBuffer, size))
			bytes += int64(left)
		}
		left -= size
		bytes += perPair
	})
	if err != nil {
		return nil, err
	}
	return reserveNow(c.ctx, c.api.responses, bytes)
}
