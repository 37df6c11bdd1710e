package rpc

import (
	"iter"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/storage/apply"
)

const (
	// maxPlainElements is the most compares and operations, including nested ones, in a transaction that the codec decodes.
	maxPlainElements = 1024
	// An element takes at least minEncodedBytes on the wire, and about decodedBytes in memory without its keys and values.
	minEncodedBytes = 2
	decodedBytes    = 256
)

// The field numbers of a TxnRequest's lists, and of the transaction in a RequestOp.
const (
	compareField, successField, failureField = 1, 2, 3
	nestedTxnField                           = 4
)

// DenseTxn is an encoded transaction with so many elements that decoding may take a hundred times its size. The codec leaves it to the
// handler, which can reject it or reserve the memory first.
type DenseTxn struct {
	// Ops is what --max-txn-ops limits: the length of the longest list, plus the largest Ops of a nested transaction.
	Ops int

	elements int
	message  []byte
}

// denseTxn returns nil unless the encoded TxnRequest is dense.
func denseTxn(message []byte) *DenseTxn {
	if len(message) <= maxPlainElements*minEncodedBytes {
		return nil
	}
	elements, ops := countTxn(message, protowire.DefaultRecursionLimit)
	if elements <= maxPlainElements {
		return nil
	}
	return &DenseTxn{Ops: ops, elements: elements, message: message}
}

// Memory returns what the decoded transaction takes in addition to its keys and values.
func (d *DenseTxn) Memory() int64 { return int64(d.elements) * decodedBytes }

// Decode fills txn, which must be zero. Its error is the one that gRPC returns for a malformed request.
func (d *DenseTxn) Decode(txn *pb.TxnRequest) error {
	if apply.DecodeTxn(d.message, txn) {
		return nil
	}
	if err := proto.Unmarshal(d.message, txn); err != nil {
		return status.Errorf(codes.Internal, "grpc: error unmarshalling request: %v", err)
	}
	return nil
}

// countTxn counts an encoded TxnRequest. It skips only what no decoder reaches: the bytes after a malformed field, and the levels beyond depth.
func countTxn(message []byte, depth int) (elements, ops int) {
	if depth == 0 {
		return 0, 0
	}
	var lengths [failureField + 1]int
	for list, element := range messageFields(message) {
		if list > failureField {
			continue
		}
		lengths[list]++
		elements++
		if list == compareField {
			continue
		}
		for field, nested := range messageFields(element) {
			if field == nestedTxnField {
				nestedElements, nestedOps := countTxn(nested, depth-1)
				elements, ops = elements+nestedElements, max(ops, nestedOps)
			}
		}
	}
	return elements, ops + max(lengths[compareField], lengths[successField], lengths[failureField])
}

// messageFields yields the number and the content of each length-delimited field, up to the first malformed field.
func messageFields(message []byte) iter.Seq2[protowire.Number, []byte] {
	return func(yield func(protowire.Number, []byte) bool) {
		for rest := message; len(rest) > 0; {
			number, kind, size := protowire.ConsumeField(rest)
			if size < 0 {
				return
			}
			if kind == protowire.BytesType {
				_, _, tagSize := protowire.ConsumeTag(rest)
				if content, _ := protowire.ConsumeBytes(rest[tagSize:]); !yield(number, content) {
					return
				}
			}
			rest = rest[size:]
		}
	}
}
