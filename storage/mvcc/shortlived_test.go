package mvcc

import (
	"reflect"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/backend"
)

func TestFlushDeletesShortLivedRowsAtOnce(t *testing.T) {
	const keys, valueBytes = 2000, 1000
	r := newRig(t)
	r.putEach("", keys, valueBytes)
	r.putEach("", keys-1, 1)
	testkit.Must(t, r.store.Compact(r.store.Revision()))
	r.store.CompactStep(2 * keys)
	var b backend.Batch
	r.store.Seal().AddTo(&b)
	if !reflect.ValueOf(b).FieldByName("ops").Index(1).FieldByName("delete").Bool() {
		t.Error("the first row is not deleted before the second is put")
	}
	testkit.Must(t, r.db.Commit(&b))
	r.store.Flushed()
	r.reopen()
	s, _, err := NewVerifier(r.db).Next(1<<30, func(err error) { t.Error(err) })
	if err != nil || s.Rows != keys {
		t.Errorf("the file has %d rows, want %d: %v", s.Rows, keys, err)
	}
}
