package server

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// A transaction is admitted for its larger branch as long as that makes no difference, so a small one evaluates its compares only once.
// Otherwise the compares are evaluated in advance. That is exact for a read, which runs on the same view. For a write it is a prediction,
// which completeResponse corrects.

// likelyReads returns what a transaction is admitted for, with the cost. That is the taken branch if the larger one costs more than
// threshold and the compares are cheap, and otherwise t.
func likelyReads(v *mvcc.View, t *pb.TxnRequest, threshold int64) (*pb.TxnRequest, mvcc.Cost) {
	cost := apply.TxnCost(v, t)
	if workOf(cost) <= threshold || !hasBranches(t) {
		return t, cost
	}
	taken, compares := cheaplyTaken(v, t)
	if taken == t {
		return t, cost
	}
	cost = apply.TxnCost(v, taken)
	return taken, mvcc.Cost{Keys: cost.Keys + compares.Keys, Bytes: cost.Bytes + compares.Bytes}
}

// cheaplyTaken returns the taken branch, or t if the compares are expensive or fail. The transaction itself reports such a failure.
func cheaplyTaken(v *mvcc.View, t *pb.TxnRequest) (_ *pb.TxnRequest, compares mvcc.Cost) {
	if compares = apply.ComparesCost(v, t); workOf(compares) <= smallWork {
		if taken, err := apply.TakenBranch(v, t); err == nil {
			return taken, compares
		}
	}
	return t, compares
}

// txnSize measures the response to a transaction. A transaction is never refused for a branch that it does not take on v.
func (r *responseMemory) txnSize(ctx context.Context, v *mvcc.View, t *pb.TxnRequest) (mvcc.Size, error) {
	conditionalRead := apply.TxnIsReadOnly(t) && hasBranches(t)
	if conditionalRead && hasKeyRange(t) { // measuring a range visits all its keys
		t, _ = cheaplyTaken(v, t)
	}
	size, err := apply.TxnSize(v, t)
	if err != nil || r.covers(responseBytes(size)) || !hasBranches(t) {
		return size, err
	}
	taken := t
	if r.budget.MayBeOversized(ctx, responseBytes(size)) {
		if taken, err = apply.TakenBranch(v, t); err != nil {
			return size, nil // the transaction itself reports the failure
		}
	} else if conditionalRead {
		taken, _ = cheaplyTaken(v, t)
	}
	if taken == t {
		return size, nil
	}
	if conditionalRead {
		taken.Compare = t.Compare // for their memory
	}
	return apply.TxnSize(v, taken)
}

// hasBranches reports whether a transaction may have operations that do not run.
func hasBranches(t *pb.TxnRequest) bool {
	nested := func(op *pb.RequestOp) bool { return op.GetRequestTxn() != nil }
	return len(t.Compare) > 0 || len(t.Failure) > 0 || slices.ContainsFunc(t.Success, nested)
}
