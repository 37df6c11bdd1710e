package apply

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// exportFile writes an export to a file and closes it.
func exportFile(t testing.TB, x *Export) (path string, err error) {
	t.Helper()
	defer x.Close()
	size, err := x.Count(func() error { return nil })
	if err != nil {
		return "", err
	}
	path = filepath.Join(t.TempDir(), "exported")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	n, err := x.WriteTo(f)
	if err == nil && n != size {
		t.Errorf("%d bytes, announced were %d", n, size)
	}
	return path, err
}

// bucketsOf reads a file with bbolt, which also checks it.
func bucketsOf(t testing.TB, path string) map[string][]string {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	all := map[string][]string{}
	err = db.View(func(tx *bbolt.Tx) error {
		for err := range tx.Check() {
			t.Error(err)
		}
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			all[string(name)] = []string{}
			return b.ForEach(func(k, v []byte) error {
				all[string(name)] = append(all[string(name)], fmt.Sprintf("%x=%x", k, v))
				return nil
			})
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// expected are the buckets of a store that has deleted all that was compacted, as etcd has them.
func (r *rig) expected() map[string][]string {
	r.t.Helper()
	for !r.m.CompactStep() {
	}
	r.flush()
	all := map[string][]string{"auth": {}, "authUsers": {}, "authRoles": {}, "alarm": {}, "cluster": {}, "members": {}, "members_removed": {}}
	err := r.db.Read(func(tx *bbolt.Tx) error {
		for _, name := range []string{"key", "lease"} {
			all[name] = []string{}
			err := tx.Bucket([]byte(name)).ForEach(func(k, v []byte) error {
				all[name] = append(all[name], fmt.Sprintf("%x=%x", k, v[:len(v)-5]))
				return nil
			})
			if err != nil {
				return err
			}
		}
		for name, record := range map[string]proto.Message{"auth": nil, "authUsers": &authpb.User{}, "authRoles": &authpb.Role{}} {
			err := tx.Bucket([]byte(name)).ForEach(func(k, v []byte) error {
				if record != nil { // without the fields that etcd does not know
					if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(v, record); err != nil {
						return err
					}
					v = mustMarshal(record)
				}
				all[name] = append(all[name], fmt.Sprintf("%x=%x", k, v))
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		r.t.Fatal(err)
	}
	index, term := r.m.Applied()
	number := func(name string, n uint64) string {
		return fmt.Sprintf("%x=%x", name, binary.BigEndian.AppendUint64(nil, n))
	}
	all["meta"] = []string{number("consistent_index", index)}
	if compact := r.m.View().KV.CompactRevision(); compact != -1 {
		revision := append(binary.BigEndian.AppendUint64(nil, uint64(compact)), "_\x00\x00\x00\x00\x00\x00\x00\x00"...)
		all["meta"] = append(all["meta"], fmt.Sprintf("%x=%x", "finishedCompactRev", revision),
			fmt.Sprintf("%x=%x", "scheduledCompactRev", revision))
	}
	all["meta"] = append(all["meta"], number("term", term))
	return all
}

// An export holds the state of the flush, whatever was applied since, and nothing of what a compaction has given up, however much of
// it is still in the file.
func TestExportHoldsWhatIsLeft(t *testing.T) {
	rng := testkit.Rand(t)
	for range 40 {
		entries := (&generator{Rand: rng}).history(1 + rng.IntN(200))
		at := rng.IntN(len(entries) + 1)
		r := newRig(t, RequestID{})
		for i := range at {
			r.replay(entries[:i+1])
			if rng.IntN(10) == 0 {
				r.flushStep(nil)
			}
			if rng.IntN(10) == 0 {
				r.m.CompactStep()
			}
		}
		for r.under != nil {
			r.flushStep(nil)
		}
		r.flushStep(nil)
		f := r.under
		r.replay(entries[:at+rng.IntN(len(entries)-at+1)])
		r.m.CompactStep()
		r.flushStep(nil)
		if rng.IntN(2) == 0 {
			r.flushStep(nil)
		}
		x, err := f.Export()
		if err != nil {
			t.Fatal(err)
		}
		r.replay(entries)
		r.flush() // meanwhile the file goes on
		r.m.CompactStep()
		r.flush()
		path, err := exportFile(t, x)
		if err != nil {
			t.Fatal(err)
		}
		other := newRig(t, RequestID{})
		other.replay(entries[:at])
		if diff := cmp.Diff(other.expected(), bucketsOf(t, path)); diff != "" {
			t.Fatalf("after %d entries (-want +got):\n%s", at, diff)
		}
		if x.Revision != other.m.Revision() || x.Index != uint64(at+1) {
			t.Fatalf("export says index %d, revision %d; want %d, %d", x.Index, x.Revision, at+1, other.m.Revision())
		}
	}
}

// Each row with a flipped bit ends the export, also one that would be left out.
func TestExportOfDamagedRows(t *testing.T) {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	r.commit(putOf("k", "given up"), putOf("k", "current"), grantOf(7, 60))
	r.commit(compactOf(3))
	r.commit(putOf("later", "not examined for the compaction"))
	r.flush()
	export := func() error {
		f, err := r.m.Seal()
		if err != nil {
			t.Fatal(err)
		}
		x, err := f.Export()
		if err != nil {
			t.Fatal(err)
		}
		_, err = exportFile(t, x)
		return err
	}
	if err := export(); err != nil {
		t.Fatal(err)
	}
	for _, row := range r.rows("key", "lease") {
		for _, what := range []string{"bit", "row"} {
			var bad, good backend.Batch
			good.Put(row.bucket, row.key, row.value)
			flipped := bytes.Clone(row.value)
			flipped[len(flipped)/2] ^= 1
			if what == "bit" {
				bad.Put(row.bucket, row.key, flipped)
			} else {
				bad.Delete(row.bucket, row.key)
			}
			if err := r.db.Commit(&bad); err != nil {
				t.Fatal(err)
			}
			if err := export(); !errors.Is(err, backend.ErrDamaged) {
				t.Errorf("%s of %s %x lost: %v", what, row.bucket, row.key, err)
			}
			if err := r.db.Commit(&good); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := export(); err != nil {
		t.Fatal(err)
	}
}

type storedRow struct{ bucket, key, value []byte }

// rows copies what is in buckets.
func (r *rig) rows(names ...string) (all []storedRow) {
	r.t.Helper()
	err := r.db.Read(func(tx *bbolt.Tx) error {
		for _, name := range names {
			err := tx.Bucket([]byte(name)).ForEach(func(k, v []byte) error {
				all = append(all, storedRow{[]byte(name), slices.Clone(k), slices.Clone(v)})
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || len(all) < 3 {
		r.t.Fatalf("%d rows: %v", len(all), err)
	}
	return all
}

// A state as large as a real one, with values of several pages, is written and read back.
func TestExportOfManyPages(t *testing.T) {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	for i := range 300 {
		r.commit(putOf(fmt.Sprintf("large%d", i%200), strings.Repeat("v", i*100)))
		for range 10 {
			r.commit(putOf(fmt.Sprintf("small%d", i), "v"))
		}
	}
	r.commit(compactOf(1000))
	r.m.CompactStep()
	f, err := r.m.Seal()
	if err == nil {
		err = r.m.Flushed(f, f.Commit())
	}
	if err != nil {
		t.Fatal(err)
	}
	x, err := f.Export()
	if err != nil {
		t.Fatal(err)
	}
	path, err := exportFile(t, x)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(r.expected(), bucketsOf(t, path)); diff != "" {
		t.Errorf("(-want +got):\n%.2000s", diff)
	}
}

// An export from a full disk equals one after a flush, and leaves all changes to the next flush.
func TestExportUnflushed(t *testing.T) {
	rng := testkit.Rand(t)
	for range 40 {
		entries := (&generator{Rand: rng}).history(1 + rng.IntN(200))
		at := rng.IntN(len(entries) + 1)
		r, other := newRig(t, RequestID{}), newRig(t, RequestID{})
		for i := range at {
			r.replay(entries[:i+1])
			switch rng.IntN(30) {
			case 0:
				r.flush()
			case 1, 2, 3:
				r.m.CompactStep()
			}
		}
		x, err := r.m.ExportUnflushed()
		testkit.Must(t, err)
		r.replay(entries)
		later := r.expected()
		path, err := exportFile(t, x)
		testkit.Must(t, err)
		other.replay(entries[:at])
		if diff := cmp.Diff(other.expected(), bucketsOf(t, path)); diff != "" {
			t.Fatalf("the export after %d entries:\n%s", at, diff)
		}
		other.replay(entries)
		if diff := cmp.Diff(other.expected(), later); diff != "" {
			t.Fatalf("the state file after the export:\n%s", diff)
		}
	}
}
