package apply

import (
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// RangeCost estimates the work of a range in microseconds; see [mvcc.View.Estimate].
func RangeCost(v *mvcc.View, req *pb.RangeRequest) mvcc.Cost {
	return v.Estimate(req.GetKey(), req.GetRangeEnd(), rangeOptions(req))
}

// TxnCost estimates the work of the compares, ranges and previous pairs of a transaction. It assumes that the more expensive branch
// is taken.
func TxnCost(v *mvcc.View, req *pb.TxnRequest) mvcc.Cost {
	success, failure := opsCost(v, req.GetSuccess()), opsCost(v, req.GetFailure())
	cost := mvcc.Cost{Keys: max(success.Keys, failure.Keys), Bytes: max(success.Bytes, failure.Bytes)}
	for _, c := range req.GetCompare() {
		cost = addCosts(cost, v.Estimate(c.GetKey(), c.GetRangeEnd(), compareOptions(c)))
	}
	return cost
}

// ComparesCost estimates the work of [TakenBranch]: the compares of a transaction, and of all transactions nested in it.
func ComparesCost(v *mvcc.View, req *pb.TxnRequest) (cost mvcc.Cost) {
	for _, c := range req.GetCompare() {
		cost = addCosts(cost, v.Estimate(c.GetKey(), c.GetRangeEnd(), compareOptions(c)))
	}
	for _, ops := range [...][]*pb.RequestOp{req.GetSuccess(), req.GetFailure()} {
		for _, op := range ops {
			if t := op.GetRequestTxn(); t != nil {
				cost = addCosts(cost, ComparesCost(v, t))
			}
		}
	}
	return cost
}

// TakenBranch evaluates the compares of a transaction on v, and returns the chosen operations as a transaction without compares or
// nesting, for [TxnCost] and [TxnSize].
func TakenBranch(v *mvcc.View, req *pb.TxnRequest) (*pb.TxnRequest, error) {
	b, err := decide(v, req)
	if err != nil {
		return nil, err
	}
	return &pb.TxnRequest{Success: b.appendOps(nil)}, nil
}

func (b *branch) appendOps(ops []*pb.RequestOp) []*pb.RequestOp {
	for _, op := range b.ops {
		if op.GetRequestTxn() == nil {
			ops = append(ops, op)
		}
	}
	for i := range b.nested {
		ops = b.nested[i].appendOps(ops)
	}
	return ops
}

func opsCost(v *mvcc.View, ops []*pb.RequestOp) (cost mvcc.Cost) {
	for _, op := range ops {
		if r := responseRange(op); r != nil {
			cost = addCosts(cost, RangeCost(v, r))
		} else if t := op.GetRequestTxn(); t != nil {
			cost = addCosts(cost, TxnCost(v, t))
		}
	}
	return cost
}

func addCosts(a, b mvcc.Cost) mvcc.Cost {
	return mvcc.Cost{Keys: a.Keys + b.Keys, Bytes: a.Bytes + b.Bytes}
}

// responseRange returns the range that an operation reads for its response, or nil.
func responseRange(op *pb.RequestOp) *pb.RangeRequest {
	if p := op.GetRequestPut(); p.GetPrevKv() {
		return &pb.RangeRequest{Key: p.GetKey()}
	}
	if d := op.GetRequestDeleteRange(); d.GetPrevKv() {
		return &pb.RangeRequest{Key: d.GetKey(), RangeEnd: d.GetRangeEnd()}
	}
	return op.GetRequestRange()
}

// RangeSize bounds the response to a range; see [mvcc.View.Measure]. The size is zero if the view does not have the revision, so
// it fails only if a paced view ends the read.
func RangeSize(v *mvcc.View, req *pb.RangeRequest) (mvcc.Size, error) {
	size, err := v.Measure(req.GetKey(), req.GetRangeEnd(), rangeOptions(req))
	if errors.Is(err, mvcc.ErrCompacted) || errors.Is(err, mvcc.ErrFutureRevision) {
		return mvcc.Size{}, nil
	}
	return size, err
}

// TxnSize bounds the response to a transaction on the state of v, whichever branch is taken. It does not include pairs that the
// transaction itself writes and reads back. For a read-only transaction it includes the memory of the compares.
func TxnSize(v *mvcc.View, req *pb.TxnRequest) (mvcc.Size, error) {
	size, err := branchesSize(v, req)
	for _, c := range req.GetCompare() {
		if err == nil && c.GetTarget() == pb.Compare_VALUE && TxnIsReadOnly(req) {
			var compare mvcc.Size
			compare, err = v.Measure(c.GetKey(), c.GetRangeEnd(), compareOptions(c))
			size.Memory = max(size.Memory, compare.Memory) // compares run one at a time, before the ranges
		}
	}
	return size, err
}

func branchesSize(v *mvcc.View, req *pb.TxnRequest) (mvcc.Size, error) {
	a, err := opsSize(v, req.GetSuccess())
	if err != nil {
		return mvcc.Size{}, err
	}
	b, err := opsSize(v, req.GetFailure())
	return mvcc.Size{Pairs: max(a.Pairs, b.Pairs), Encoded: max(a.Encoded, b.Encoded), Memory: max(a.Memory, b.Memory)}, err
}

func opsSize(v *mvcc.View, ops []*pb.RequestOp) (total mvcc.Size, err error) {
	for _, op := range ops {
		var size mvcc.Size
		if r := responseRange(op); r != nil {
			size, err = RangeSize(v, r)
		} else if t := op.GetRequestTxn(); t != nil {
			size, err = branchesSize(v, t)
		}
		if err != nil {
			return mvcc.Size{}, err
		}
		total = total.Add(size)
	}
	return total, nil
}
