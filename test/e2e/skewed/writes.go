package skewed

import (
	"fmt"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/skew"
)

const (
	longestKey = 100_000
	// alwaysNew is the size of a keySet in which each request has a key of its own.
	alwaysNew = math.MaxInt
)

// A keySet is the keys that the requests of a burst use in turn.
type keySet struct {
	prefix string
	size   int
}

func (k keySet) key(i int) []byte { return fmt.Append(nil, k.prefix, i%k.size) }

func (k keySet) String() string {
	if k.size == alwaysNew {
		return fmt.Sprintf("new keys of %d bytes", len(k.key(0)))
	}
	return fmt.Sprintf("%d keys of %d bytes", k.size, len(k.key(0)))
}

// An operation is a part of each request of a burst.
type operation struct {
	shape           string
	setup           []proto.Message
	bytes, resident int // its costs in each request; see Scale
	build           func(i int) *pb.RequestOp
	skipped         *operation // the content of a nested transaction that never executes it, or nil
}

// repeatedWrite repeats a put, or a transaction with a put and up to three other operations.
func (s *source) repeatedWrite(scale Scale) burst {
	newKeys := func() keySet { return keySet{s.name(longestKey), pick(s, 1, 5, alwaysNew, alwaysNew)} }
	others := pick(s, 0, 1, 1, 1, 2, 3)
	space, keys := skew.MaxValue/(1+others), newKeys()
	ops := []operation{s.put(keys, space)}
	for range others {
		ops = slices.Insert(ops, s.IntN(len(ops)+1), s.operation(newKeys(), keys, space))
	}
	txn := transaction(ops)
	b := burst{shape: txn.shape, setup: txn.setup, count: scale.count(txn.bytes, txn.resident)}
	b.request = func(i int) proto.Message { return txn.build(i).GetRequestTxn() }
	if others == 0 {
		b.request = func(i int) proto.Message { return ops[0].build(i).GetRequestPut() }
	}
	return b
}

// variedWrites sends different transactions on a few keys, so that one revision can change a key several times.
func (s *source) variedWrites(scale Scale) burst {
	const mostOperations = 5
	var keys [mostOperations]keySet
	for i := range keys {
		keys[i] = keySet{s.name(1000), 1}
	}
	var requests []proto.Message
	for spent := 0; spent < scale.Bytes && len(requests) < scale.Requests; {
		var ops []operation
		for _, k := range s.Perm(mostOperations)[:1+s.IntN(mostOperations)] {
			ops = append(ops, s.operation(keys[k], pick(s, keys[:]...), 32<<10))
		}
		txn := transaction(ops)
		requests, spent = append(requests, txn.build(0).GetRequestTxn()), spent+txn.bytes
	}
	return burst{shape: "varied transactions", count: len(requests), request: func(i int) proto.Message { return requests[i] }}
}

// operation puts its own keys, with at most space bytes, or deletes or reads the keys of another operation.
func (s *source) operation(own, other keySet, space int) operation {
	switch {
	case s.sometimes(branches, 2):
		return s.branch(s.operation(own, other, space))
	case s.sometimes(rangeDeletes, 3): // the check for duplicate keys overlooks a range without an upper bound, as in etcd
		return s.deleteRange("delete from", other, []byte{0})
	case other.size > 1 && s.sometimes(deletes, 4):
		return s.deleteRange("delete", other, nil)
	case s.sometimes(reads, 4):
		return s.read(other)
	}
	return s.put(own, space)
}

func (s *source) put(keys keySet, space int) operation {
	space -= len(keys.prefix)
	size, compresses, kind := skew.ValueSize(s.Rand, space), s.sometimes(compressible, 2), "random"
	if compresses {
		kind = "compressible"
	}
	value := func(i int) []byte { return skew.Bytes(size, i, compresses) }
	exists := keys.size != alwaysNew
	prevKV, ignoreValue, ignoreLease := s.sometimes(options, 3), exists && s.sometimes(keptValues, 2), exists && s.sometimes(options, 4)
	var lease int64
	if !ignoreLease && s.sometimes(leases, 2) {
		lease = pick(s, s.leases...)
	}

	op := operation{shape: fmt.Sprintf("put %d %s bytes on %v", size, kind, keys), bytes: size + len(keys.prefix)}
	if ignoreValue {
		op.shape += " with ignore_value"
	}
	if exists {
		for i := range keys.size {
			op.setup = append(op.setup, &pb.PutRequest{Key: keys.key(i), Value: value(i)})
		}
	} else {
		op.resident = len(keys.prefix)
	}
	op.build = func(i int) *pb.RequestOp {
		put := &pb.PutRequest{Key: keys.key(i), Lease: lease, PrevKv: prevKV, IgnoreValue: ignoreValue, IgnoreLease: ignoreLease}
		if !ignoreValue {
			put.Value = value(i)
		}
		return putOp(put)
	}
	return op
}

func putOp(r *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
}

func txnOp(r *pb.TxnRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}}
}

// deleteRange begins at the key of the previous request.
func (s *source) deleteRange(shape string, keys keySet, end []byte) operation {
	prevKV := s.sometimes(options, 3)
	return operation{shape: fmt.Sprint(shape, " ", keys), bytes: len(keys.prefix), build: func(i int) *pb.RequestOp {
		r := &pb.DeleteRangeRequest{Key: keys.key(i - 1), RangeEnd: end, PrevKv: prevKV}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	}}
}

func (s *source) read(keys keySet) operation {
	keysOnly, countOnly, limit := s.oneIn(3), s.oneIn(3), s.Int64N(2)
	order, target := pb.RangeRequest_SortOrder(s.IntN(3)), pb.RangeRequest_SortTarget(s.IntN(5))
	return operation{shape: fmt.Sprint("read ", keys), bytes: 2 * len(keys.prefix), build: func(i int) *pb.RequestOp {
		r := &pb.RangeRequest{
			Key: keys.key(i), RangeEnd: append(keys.key(i), 0),
			KeysOnly: keysOnly, CountOnly: countOnly, Limit: limit, SortOrder: order, SortTarget: target,
		}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
	}}
}

// branch moves an operation into a nested transaction, which may not execute it.
func (s *source) branch(inner operation) operation {
	holds, onSuccess, op := s.oneIn(2), s.oneIn(2), inner
	op.shape = fmt.Sprintf("if %t {%s}", holds == onSuccess, inner.shape)
	if holds != onSuccess && inner.skipped == nil {
		op.skipped = &inner
	}
	op.build = func(i int) *pb.RequestOp {
		txn := &pb.TxnRequest{Failure: []*pb.RequestOp{inner.build(i)}}
		if !holds {
			txn.Compare = []*pb.Compare{{Key: []byte("absent"), Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: 1}}}
		}
		if onSuccess {
			txn.Success, txn.Failure = txn.Failure, nil
		}
		return txnOp(txn)
	}
	return op
}

// transaction combines operations. Most requests have the skipped ones in their own failure branch, because a member decodes a transaction
// without nesting in another way.
func transaction(ops []operation) (txn operation) {
	for _, op := range ops {
		txn.shape += op.shape + "; "
		txn.setup = append(txn.setup, op.setup...)
		txn.bytes, txn.resident = txn.bytes+op.bytes, txn.resident+op.resident
	}
	txn.build = func(i int) *pb.RequestOp {
		r := &pb.TxnRequest{}
		for _, op := range ops {
			if op.skipped != nil && i%4 != 0 {
				r.Failure = append(r.Failure, op.skipped.build(i))
			} else {
				r.Success = append(r.Success, op.build(i))
			}
		}
		return txnOp(r)
	}
	return txn
}
