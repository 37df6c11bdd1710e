package convert_test

import (
	"bytes"
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// tried is a dry run of a snapshot.
func tried(t *testing.T, s fakesnapshot.Content) (*convert.DryRun, error) {
	t.Helper()
	b, err := s.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return convert.Check(bytes.NewReader(b), int64(len(b)))
}

func try(t *testing.T, s fakesnapshot.Content) error {
	t.Helper()
	d, err := tried(t, s)
	if err == nil {
		err = d.Known()
	}
	return err
}

// repeats lets a dry run and a restore have the same records, which have to agree on how far they get.
func repeats(t *testing.T, what string, r ...chain.Record) {
	t.Helper()
	d, err := tried(t, before())
	if err != nil {
		t.Fatal(err)
	}
	for _, record := range r {
		if err = d.Repeat(record); err != nil {
			break
		}
	}
	f, wanted := open(t, before()).Found([]env.FS{memfs.New(1, t.TempDir())}, alone(1), later(r...))
	var broken *convert.BrokenError
	switch {
	case (err == nil) != (wanted == nil):
		t.Errorf("%s: a dry run says %v, a restore %v", what, err, wanted)
	case wanted == nil && (d.Revision() != f.Revision || d.Keys() != f.Keys):
		t.Errorf("%s: revision %d and %d keys, restored are %d and %d", what, d.Revision(), d.Keys(), f.Revision, f.Keys)
	case wanted != nil && !errors.As(wanted, &broken):
		t.Errorf("%s: %v", what, wanted)
	}
}

// TestDryRun reads what is odd and allowed.
func TestDryRun(t *testing.T) {
	s := fakesnapshot.New(put("a", 2, 2, 1, 0), put("b", 3, 3, 1, 0), deleted("a", 3), put("a", 4, 4, 1, 0), put("c", 3, 5, 7, 0),
		deleted("d", 6)) // c and d have a past that is compacted
	s["key"][fakesnapshot.RevisionKey(900, 0)] = nil // of `etcdutl snapshot restore --bump-revision`
	d, err := tried(t, s)
	if err != nil || d.Revision() != 900 || d.Keys() != 3 {
		t.Fatalf("%+v, %v", d, err)
	}
	s["meta"]["finishedCompactRev"] = []byte(fakesnapshot.RevisionKey(1000, 0))
	if d, err := tried(t, s); err != nil || d.Revision() != 1000 {
		t.Errorf("compacted at 1000: %+v, %v", d, err)
	}
	if d, err := tried(t, fakesnapshot.New()); err != nil || d.Revision() != 1 || d.Keys() != 0 {
		t.Errorf("an empty one: %+v, %v", d, err)
	}
	repeats(t, "a key without a past", change(&mvccpb.Event{Kv: put("b", 3, 3, 1, 7).Kv}))
}
