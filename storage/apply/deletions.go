package apply

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/lease"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Deleting a key takes this much memory, from the start of the apply to the end of the flush: its place in the index of deleted keys, two
// past rows, its packed row, and bbolt's entry and page for that row.
const (
	deletionBytes     = 280
	deletionKeyCopies = 3
)

// Deletions are the keys that a request deletes.
type Deletions struct {
	Keys     int
	KeyBytes int64
}

// Memory is how many bytes a member needs to apply and flush the deletions.
func (d Deletions) Memory() int64 { return int64(d.Keys)*deletionBytes + d.KeyBytes*deletionKeyCopies }

// Deletions returns what a request would delete by range or by lease. It leaves out deletions of single keys, which the size of the request
// bounds. Of a transaction it takes the branch that deletes more, with both branches of every transaction nested there.
func (v *View) Deletions(r *pb.InternalRaftRequest) Deletions { return deletionsOf(v.KV, v.Leases, r) }

func deletionsOf(kv *mvcc.View, leases *lease.View, r *pb.InternalRaftRequest) (d Deletions) {
	switch {
	case len(r.GetDeleteRange().GetRangeEnd()) > 0:
		d.Keys, d.KeyBytes = kv.CountKeys([]mvcc.KeyRange{{Key: r.DeleteRange.Key, End: r.DeleteRange.RangeEnd}})
	case r.LeaseRevoke != nil:
		keys, _ := leases.Held(r.LeaseRevoke.ID)
		d = Deletions{keys.Len(), keys.Bytes()}
	case r.Txn != nil:
		var failure Deletions
		d.Keys, d.KeyBytes = kv.CountKeys(appendDeletedRanges(nil, r.Txn.Success))
		failure.Keys, failure.KeyBytes = kv.CountKeys(appendDeletedRanges(nil, r.Txn.Failure))
		if failure.Memory() > d.Memory() {
			d = failure
		}
	}
	return d
}

// TombstoneBytes returns the space in the state file that the deletions of a request need. It visits every key. Of a transaction it takes
// the branch that needs more.
func (v *View) TombstoneBytes(r *pb.InternalRaftRequest) int64 {
	ofRanges := func(ranges []mvcc.KeyRange) int64 {
		t := v.KV.Tombstones()
		v.KV.KeyLengths(ranges, func(length int) { t.Add(1, length) })
		return t.Bytes()
	}
	switch {
	case len(r.GetDeleteRange().GetRangeEnd()) > 0:
		return ofRanges([]mvcc.KeyRange{{Key: r.DeleteRange.Key, End: r.DeleteRange.RangeEnd}})
	case r.LeaseRevoke != nil:
		t := v.KV.Tombstones()
		keys, _ := v.Leases.Held(r.LeaseRevoke.ID)
		for key := range keys.All() {
			t.Add(1, len(key))
		}
		return t.Bytes()
	case r.Txn != nil:
		return max(ofRanges(appendDeletedRanges(nil, r.Txn.Success)), ofRanges(appendDeletedRanges(nil, r.Txn.Failure)))
	}
	return 0
}

// ExpiryBytes estimates the space in the state file that the expiry of all leases needs, in constant time.
func (v *View) ExpiryBytes() int64 {
	keys, keyBytes := v.Leases.Attached()
	if keys == 0 {
		return 0
	}
	t := v.KV.Tombstones()
	t.Add(keys, int(keyBytes/int64(keys))+1)
	return t.Bytes() + t.Bytes()/4 // keys of different lengths fill the pages less than their average does
}

func appendDeletedRanges(ranges []mvcc.KeyRange, ops []*pb.RequestOp) []mvcc.KeyRange {
	for _, op := range ops {
		if r := op.GetRequestDeleteRange(); len(r.GetRangeEnd()) > 0 {
			ranges = append(ranges, mvcc.KeyRange{Key: r.Key, End: r.RangeEnd})
		} else if t := op.GetRequestTxn(); t != nil {
			ranges = appendDeletedRanges(appendDeletedRanges(ranges, t.Success), t.Failure)
		}
	}
	return ranges
}

// deletesSeveral reports whether the next entry has a command that may delete more than one key by range or by lease.
func (m *Machine) deletesSeveral(e *raftpb.Entry) bool {
	if e.GetType() != raftpb.EntryNormal {
		return false
	}
	commands, _ := DecodeBatch(e.GetData()) // an error means that the entry has none
	for i := range commands {
		c := &commands[i]
		if followsDelete := m.kv.UnflushedTombstoneBytes() > 0; followsDelete && IsCompressed(c.Request) { // spares a load of puts the work
			c.Request, _ = Expand(c.Request) // a malformed request deletes nothing
		}
		if c.IsCheck() || isOwn(c.Request) {
			continue
		}
		if r := m.decode(c.Request); r != nil && r.Put == nil && deletionsOf(m.kv.View(), m.leases.View(), r).Keys > 1 {
			return true
		}
	}
	return false
}
