// Package rpc has what all client services need to speak etcd's protocol: the gRPC status of an error, the response header, and the
// codec, which lets a handler return a response that it has encoded itself.
package rpc

import (
	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// Encoded is a response that is encoded already. The codec passes it to gRPC unchanged.
type Encoded mem.BufferSlice

// SizedRequest is a request with its encoded size, which the codec records. Computing the size again would slow down small requests.
type SizedRequest[T any] struct {
	Message T
	Bytes   int
	// Dense is set instead of Message for a transaction that the codec has not decoded.
	Dense *DenseTxn
}

// measured is a SizedRequest of any type.
type measured interface {
	measure(bytes int) (message any)
}

func (r *SizedRequest[T]) measure(bytes int) any {
	r.Bytes = bytes
	return &r.Message
}

// countingCodec is gRPC's protobuf codec with two additions: it counts the bytes, and it bypasses the protobuf library for the most
// frequent requests and for an Encoded.
type countingCodec struct {
	encoding.CodecV2
	sent, received prometheus.Counter
}

// NewCodec returns the codec for clients, which adds the sizes of messages to the counters.
func NewCodec(sent, received prometheus.Counter) encoding.CodecV2 {
	return countingCodec{CodecV2: encoding.GetCodecV2(proto.Name), sent: sent, received: received}
}

func (c countingCodec) Marshal(v any) (mem.BufferSlice, error) {
	if m, ok := v.(Encoded); ok {
		c.sent.Add(float64(mem.BufferSlice(m).Len()))
		return mem.BufferSlice(m), nil
	}
	data, err := c.CodecV2.Marshal(v)
	c.sent.Add(float64(data.Len()))
	return data, err
}

func (c countingCodec) Unmarshal(data mem.BufferSlice, v any) error {
	c.received.Add(float64(data.Len()))
	txn, _ := v.(*SizedRequest[pb.TxnRequest])
	if m, ok := v.(measured); ok {
		v = m.measure(data.Len())
	}
	if decode(data, v, txn) {
		return nil
	}
	return c.CodecV2.Unmarshal(data, v)
}

// decode decodes a range, a put or a transaction by hand. It reports false if the protobuf library has to decode the message. The request
// refers to a copy of data. If v is the message of txn, a dense transaction is left in txn.Dense instead.
func decode(data mem.BufferSlice, v any, txn *SizedRequest[pb.TxnRequest]) (ok bool) {
	switch r := v.(type) {
	case *pb.RangeRequest:
		ok = apply.DecodeRange(data.Materialize(), r)
	case *pb.PutRequest:
		ok = apply.DecodePut(data.Materialize(), r)
	case *pb.TxnRequest:
		message := data.Materialize()
		if txn != nil {
			if txn.Dense = denseTxn(message); txn.Dense != nil {
				return true
			}
		}
		ok = apply.DecodeTxn(message, r)
	}
	return ok
}

// AppendVarint appends a varint field, unless its value is zero.
func AppendVarint(b []byte, field protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}
