package apply

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// RangeCost estimates the work of a range in microseconds; see [mvcc.View.Estimate].
func RangeCost(v *mvcc.View, req *pb.RangeRequest) mvcc.Cost {
	return v.Estimate(req.GetKey(), req.GetRangeEnd(), rangeOptions(req))
}

// TxnCost estimates the work of the compares and ranges of a transaction. It assumes that the more expensive branch is taken.
func TxnCost(v *mvcc.View, req *pb.TxnRequest) mvcc.Cost {
	success, failure := opsCost(v, req.GetSuccess()), opsCost(v, req.GetFailure())
	cost := mvcc.Cost{Keys: max(success.Keys, failure.Keys), Bytes: max(success.Bytes, failure.Bytes)}
	for _, c := range req.GetCompare() {
		cost = addCosts(cost, v.Estimate(c.GetKey(), c.GetRangeEnd(), compareOptions(c)))
	}
	return cost
}

func opsCost(v *mvcc.View, ops []*pb.RequestOp) (cost mvcc.Cost) {
	for _, op := range ops {
		if r := op.GetRequestRange(); r != nil {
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
