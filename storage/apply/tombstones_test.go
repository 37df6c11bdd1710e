package apply

import (
	"fmt"
	"math/rand/v2"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

var deleteOfAllKeys = &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}}

// putKeys writes and flushes keys with the prefix k.
func (r *rig) putKeys(keys int, lease int64, length func() int) {
	var requests []*pb.InternalRaftRequest
	for i := range keys {
		put := putOf(fmt.Sprintf("k%-*.8d", length()-1, i), "")
		put.Put.Lease = lease
		if requests = append(requests, put); len(requests) == 1000 || i == keys-1 {
			r.commit(requests...)
			requests = nil
		}
	}
	r.flush()
}

// A larger result would reject deletes that fit, and a smaller one would admit deletes that block the state file.
func TestTombstoneBytesPredictTheCommit(t *testing.T) {
	testkit.RunSeeds(t, 6, func(t *testing.T, rng *rand.Rand) {
		r, longest := newRig(t, RequestID{Member: 1, Epoch: 1}), 16<<rng.IntN(10)
		r.commit(grantOf(1, 60))
		r.putKeys(min(10_000, 4<<20/longest), 1, func() int { return 9 + rng.IntN(longest) })
		v, before := r.m.View(), r.db.InUse()
		need := v.TombstoneBytes(deleteOfAllKeys)
		txn := txnOf(&pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: deleteOfAllKeys.DeleteRange}})
		if ofLease, ofTxn := v.TombstoneBytes(revokeOf(1)), v.TombstoneBytes(txn); ofLease != need || ofTxn != need {
			t.Errorf("the same keys need %d bytes as a range, %d as a lease and %d in a transaction", need, ofLease, ofTxn)
		}
		r.commit(revokeOf(1))
		r.flush()
		grown, slack := r.db.InUse()-before, max(64<<10, need/100)
		if grown < need-slack || grown > need+slack || v.ExpiryBytes() < grown*3/4 {
			t.Errorf("keys of up to %d bytes: the commit took %d bytes, predicted %d, estimated %d", longest, grown, need, v.ExpiryBytes())
		}
		if keys, bytes := r.m.View().Leases.Attached(); keys != 0 || bytes != 0 {
			t.Errorf("%d keys of %d bytes are still attached", keys, bytes)
		}
	})
}
