package mvcc

import (
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// Putting and deleting a row in one transaction takes quadratic time, and the rows may not fit on a full disk.
func TestFlushOmitsRowsThatItAlsoRemoves(t *testing.T) {
	const keys = 2000
	deleteAll := func(r *rig) {
		r.flush()
		r.delete("k", "l")
		r.put("last", "v")
	}
	for name, tc := range map[string]struct {
		write                  func(r *rig)
		removals, changes, all int
	}{
		"overwritten puts":  {func(r *rig) { r.putEach("k", keys-1, 1) }, keys - 1, keys, keys},
		"packed tombstones": {deleteAll, 2 * keys, keys + 1, 1},
		// The commit postpones the removal of the last tombstones, which are in the middle of a block.
		"some of the tombstones": {deleteAll, 2*keys - 500, keys + 501, 501},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.putEach("k", keys, 100)
			tc.write(r)
			testkit.Must(t, r.store.Compact(r.store.Revision()))
			r.store.CompactStep(2 * keys)
			var b backend.Batch
			sealed := r.store.Seal()
			sealed.LimitRemovals(tc.removals)
			if sealed.AddTo(&b); b.Len() > tc.changes+metaRecords {
				t.Errorf("the commit has %d changes, want %d and the meta records", b.Len(), tc.changes)
			}
			testkit.Must(t, r.db.Commit(&b))
			r.store.Flushed()
			s, _, err := NewVerifier(r.db).Next(1<<30, func(err error) { t.Error(err) })
			if err != nil || int(s.Rows) != tc.all {
				t.Errorf("the file has %d rows, want %d: %v", s.Rows, tc.all, err)
			}
			r.reopen()
		})
	}
}
