package mvcc

import (
	"errors"
	"fmt"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// TestReopenAfterRepeatedChanges tries every sequence of five puts and deletions of a key in one revision. The file must be accepted
// after each row that a compaction removes, first at that revision and then at the next one.
func TestReopenAfterRepeatedChanges(t *testing.T) {
	for sequence := range 1 << 5 {
		t.Run(fmt.Sprintf("deletions=%05b", sequence), func(t *testing.T) {
			r := newRig(t)
			r.put("k", "old")
			txn := r.store.Begin()
			for bit := 4; bit >= 0; bit-- {
				if sequence>>bit&1 == 1 {
					txn.DeleteRange([]byte("k"), nil)
				} else {
					txn.Put([]byte("k"), []byte("new"), 0)
				}
			}
			txn.End()
			changed := r.store.Revision()
			r.put("k", "last")
			for _, rev := range []int64{changed, changed + 1} {
				r.compact(rev)
				for done := false; !done; {
					done = r.store.CompactStep(1)
					r.reopenUnchanged()
				}
			}
			if r.store.rows != 1 {
				t.Errorf("%d rows are left, want 1", r.store.rows)
			}
		})
	}
}

// reopenUnchanged checks that a restart preserves the hash and the size, and that the dry run of a restore accepts the file.
func (r *rig) reopenUnchanged() {
	r.t.Helper()
	describe := func() string {
		hash, err := r.store.View().HashKV(0)
		testkit.Must(r.t, err)
		return fmt.Sprint(hash, r.store.View().LiveBytes())
	}
	before := describe()
	r.flush()
	r.reopen()
	if after := describe(); after != before {
		r.t.Fatalf("hash and size are %s after a restart, want %s", after, before)
	}
	var s Succession
	testkit.Must(r.t, r.db.Read(func(tx *bbolt.Tx) error { return tx.Bucket(backend.Key).ForEach(s.Row) }))
	testkit.Must(r.t, s.Settle())
}

// TestMissingPutAfterDeletion checks that a put may be missing only within the revision of the deletion.
func TestMissingPutAfterDeletion(t *testing.T) {
	key := []byte("k")
	deletion := func(rev int64) Event {
		return Event{Rev: Revision{Main: rev}, Delete: true, KV: &mvccpb.KeyValue{Key: key}}
	}
	secondPut := Event{Rev: Revision{Main: 4}, KV: &mvccpb.KeyValue{Key: key, CreateRevision: 4, ModRevision: 4, Version: 2}}
	for _, next := range []Event{deletion(4), secondPut} {
		var s Succession
		for _, e := range []Event{deletion(3), next} {
			rowKey := appendRevisionKey(nil, e.Rev, e.Delete)
			testkit.Must(t, s.Row(rowKey, appendRowValue(nil, rowKey, &e)))
		}
		if err := s.Settle(); !errors.Is(err, backend.ErrDamaged) {
			t.Errorf("%v after a deletion: error %v, want %v", next.KV, err, backend.ErrDamaged)
		}
	}
}
