package server

import (
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// A put costs what it stores and an allowance for its index entry, as etcd estimates it. A lease costs about the memory that it takes.
const (
	putOverheadBytes = 256
	leaseCostBytes   = 256
)

// quota keeps the store from growing beyond a limit. Its size is that of the live data, which is the same on every member,
// not that of this member's file.
type quota struct {
	Limits
	logger hclog.Logger
	// refusing is set from the first write that is refused until there is some room again.
	refusing atomic.Bool
}

// quotaUsed is what counts against the quota: the live data and the leases.
func quotaUsed(v *apply.View) int64 { return v.KV.LiveBytes() + leaseCostBytes*int64(v.Leases.Len()) }

// check refuses, before it is proposed, what would make a full store grow. Everything that frees space is let through.
func (q *quota) check(v *apply.View, r *pb.InternalRaftRequest) error {
	if q.QuotaBytes <= 0 || v == nil {
		return nil
	}
	cost := int64(0)
	if p := r.GetPut(); p != nil {
		cost = putCost(v.KV, p)
	} else if t := r.GetTxn(); t != nil {
		cost = txnCost(v.KV, t)
	} else if r.GetLeaseGrant() != nil {
		cost = leaseCostBytes
	}
	live := quotaUsed(v)
	if cost > 0 && live+cost > q.QuotaBytes {
		if !q.refusing.Swap(true) {
			q.logger.Warn("the store has reached its quota: writes that add data are rejected until keys are deleted and compacted",
				"live-bytes", live, "quota-backend-bytes", q.QuotaBytes)
		}
		return raftnode.ErrNoSpace
	}
	if q.refusing.Load() && !q.nearlyFull(live) && q.refusing.Swap(false) {
		q.logger.Info("the store is below its quota again", "live-bytes", live, "quota-backend-bytes", q.QuotaBytes)
	}
	return nil
}

// exhausted reports whether no put fits, or the store has stayed nearly full since this member rejected a write.
func (q *quota) exhausted(v *apply.View) bool {
	if q.QuotaBytes <= 0 || v == nil {
		return false
	}
	used := quotaUsed(v)
	return used+putOverheadBytes >= q.QuotaBytes || q.refusing.Load() && q.nearlyFull(used)
}

// nearlyFull reports whether so little is left of the quota that an ordinary write may not fit.
func (l Limits) nearlyFull(live int64) bool {
	room := min(l.QuotaBytes/10, max(l.QuotaBytes/100, int64(l.RequestBytes)))
	return l.QuotaBytes > 0 && live > l.QuotaBytes-room
}

// quotaNotice is what an operator is told about a store that has no room for some writes, or none.
func (l Limits) quotaNotice(v *apply.View) string {
	if v == nil || !l.nearlyFull(quotaUsed(v)) {
		return ""
	}
	return fmt.Sprintf("quota: %d of %d bytes are in use, and writes that exceed it are rejected: delete keys and compact, "+
		"or raise --quota-backend-bytes; `quorumctl usage` shows the largest prefixes",
		quotaUsed(v), l.QuotaBytes)
}

func putCost(v *mvcc.View, p *pb.PutRequest) int64 {
	stored := int64(len(p.GetKey()) + len(p.GetValue()))
	if p.GetIgnoreValue() { // the put stores the current value again
		stored = max(stored, v.Estimate(p.GetKey(), nil, mvcc.RangeOptions{}).Bytes)
	}
	return stored + putOverheadBytes
}

// txnCost is the cost of the more expensive branch.
func txnCost(v *mvcc.View, t *pb.TxnRequest) int64 {
	return max(opsCost(v, t.GetSuccess()), opsCost(v, t.GetFailure()))
}

func opsCost(v *mvcc.View, ops []*pb.RequestOp) int64 {
	cost := int64(0)
	for _, op := range ops {
		if p := op.GetRequestPut(); p != nil {
			cost += putCost(v, p)
		} else if t := op.GetRequestTxn(); t != nil {
			cost += txnCost(v, t)
		}
	}
	return cost
}
