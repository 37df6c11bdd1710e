package mvcc

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// compressedRows counts the compressed rows in the file.
func (r *rig) compressedRows() (n int) {
	r.t.Helper()
	err := r.db.Read(func(tx *bbolt.Tx) error {
		return tx.Bucket(backend.Key).ForEach(func(_, v []byte) error {
			if isCompressed(v) {
				n++
			}
			return nil
		})
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return n
}

// readings describes what every reader of the file returns.
func (r *rig) readings() string {
	r.t.Helper()
	var b strings.Builder
	say := func(results ...any) {
		r.t.Helper()
		if err, _ := results[len(results)-1].(error); err != nil {
			r.t.Fatal(err)
		}
		for _, result := range results {
			switch r := result.(type) { // the default format is slow for large values
			case []byte, [][]byte:
				fmt.Fprintf(&b, "%s ", r)
			case *mvccpb.KeyValue:
				b.Write(AppendKeyValue(nil, cmp.Or(r, &mvccpb.KeyValue{})))
			case RangeResult:
				fmt.Fprint(&b, r.Count, r.More)
				for _, kv := range r.KVs {
					b.Write(AppendKeyValue(nil, kv))
				}
			default:
				fmt.Fprintln(&b, r)
			}
		}
	}
	v, all := r.store.View(), []byte{0}
	say(v.LiveBytes(), v.HistoryBytes())
	large := &Filter{Values: true, Keep: func(kv *mvccpb.KeyValue) bool { return bytes.Contains(kv.Value, []byte("1 ")) }}
	for _, revision := range []int64{0, v.Revision() - 10} {
		for _, o := range []RangeOptions{
			{}, {KeysOnly: true}, {CountOnly: true}, {SortBy: ByValue, Limit: 7}, {SortBy: ByVersion, Descend: true}, {Filter: large},
		} {
			o.Revision = revision
			say(v.Range(all, all, o))
			say(v.Measure(all, all, o))
			if !o.selects() {
				var pairs [][]byte
				count, err := v.RangeEncoded(all, all, o, func(size int) []byte {
					pairs = append(pairs, make([]byte, size))
					return pairs[len(pairs)-1]
				})
				say(pairs, count, err)
			}
		}
		say(v.HashKV(revision))
	}
	from := v.CompactRevision() + 1
	event := func(e *Event) bool { say(e.Rev, e.KV, e.Delete); return true }
	say(v.Scan(Revision{Main: from}, event))
	say(v.ScanRanges([]RangeSince{{Key: "k3", Since: from}}, event))
	say(v.Before([]byte("k3"), v.Revision()-10))
	say(Verify(r.db))
	say(r.verify(1<<20, nothing))

	say(r.db.Read(func(tx *bbolt.Tx) error {
		export := NewExport(v)
		say(export.Rows(tx, false, func(k, value []byte) error { say(k, len(value)); return nil }))
		say(export.Rows(tx, true, func(k, value []byte) error { say(k, value); return nil }))

		// The file is also a source for a restore.
		var succession Succession
		var rows Import
		var batch backend.Batch
		say(tx.Bucket(backend.Key).ForEach(func(k, value []byte) error {
			return errors.Join(succession.Row(k, value), rows.Add(&batch, k, value))
		}))
		say(succession.Settle(), rows.End(&batch, tx))
		restored := newRig(r.t)
		say(restored.db.Commit(&batch))
		restored.load()
		say(succession.Keys(), restored.compressedRows())
		say(restored.store.View().HashKV(0))
		say(v.HashImported(tx))
		events, err := StoredEvents(tx, from)
		for i := range events {
			say(events[i].KV.Key, events[i].KV.Value)
		}
		return err
	}))
	return b.String()
}

// TestCompressedRows gives two stores the same history, of which one compresses. No reader may notice a difference.
func TestCompressedRows(t *testing.T) {
	testkit.RunSeeds(t, 3, func(t *testing.T, rng *rand.Rand) {
		plain, compressed := newRig(t), newRig(t)
		const changes = 80
		want := 0
		for i := range changes {
			compressed.compress = i >= changes/4 // the file has both forms
			key, lease := fmt.Sprint("k", rng.IntN(12)), anyLease(rng)
			value := []byte(strings.Repeat(fmt.Sprint(i, " "), 600+rng.IntN(3000)))
			switch i % 5 {
			case 0:
				value = value[:100]
			case 1:
				for j := range value {
					value[j] = byte(rng.Uint32())
				}
			case 2:
				value = nil
			default:
				if compressed.compress {
					want++
				}
			}
			for _, r := range []*rig{plain, compressed} {
				w := r.store.Begin()
				w.Put([]byte(key), value, lease)
				w.End()
				r.flush()
			}
		}
		if got := compressed.compressedRows(); got != want || plain.compressedRows() > 0 {
			t.Fatalf("%d rows are compressed, want %d", got, want)
		}
		for _, r := range []*rig{plain, compressed} {
			r.delete("k1", "k2")
			r.compact(changes / 2) // its rows stay in the file
			r.flush()
			r.reopen()
		}
		if plain.readings() != compressed.readings() {
			t.Error("a reader gets other results from compressed rows")
		}
	})
}

// TestRowThatCannotBeExpanded has a valid checksum, so only readers that expand its value notice it. Those that need no value must not.
func TestRowThatCannotBeExpanded(t *testing.T) {
	r := newRig(t)
	r.put("key", strings.Repeat("large ", 1000))
	r.put("key", "newer")
	r.flush()
	past := RangeOptions{Revision: 2}
	res, err := r.store.View().Range([]byte("key"), nil, past)
	if err != nil {
		t.Fatal(err)
	}
	rowKey := appendRevisionKey(nil, Revision{Main: 2}, false)
	row := appendCompressedRow(nil, rowKey, &Event{KV: res.KVs[0]})
	var b backend.Batch
	b.Put(backend.Key, rowKey, appendChecksum(row[:len(row)-checksumBytes-2], rowKey, 0))
	if err := r.db.Commit(&b); err != nil {
		t.Fatal(err)
	}
	r.reopen()
	v := r.store.View()
	for _, o := range []RangeOptions{{KeysOnly: true}, {CountOnly: true}, {KeysOnly: true, SortBy: ByVersion}} {
		o.Revision = past.Revision
		if res, err := v.Range([]byte("key"), nil, o); err != nil || res.Count != 1 {
			t.Errorf("%+v: %v, %v", o, res, err)
		}
	}
	_, ranged := v.Range([]byte("key"), nil, past)
	_, encoded := v.RangeEncoded([]byte("key"), nil, past, newPlace)
	_, hashed := v.HashKV(0)
	_, _, followed := v.Events(2, 1<<20)
	bad, _, _ := r.verify(1<<20, nothing)
	for i, err := range []error{ranged, encoded, hashed, followed, Verify(r.db), errors.Join(bad...)} {
		if !errors.Is(err, backend.ErrDamaged) {
			t.Errorf("reader %d: %v", i, err)
		}
	}
}

// TestCompressedRangeAllocatesNoMore: a value is expanded straight into the response.
func TestCompressedRangeAllocatesNoMore(t *testing.T) {
	allocations := func(compress bool) float64 {
		r := newRig(t)
		r.compress = compress
		for i := range 100 {
			r.put(fmt.Sprint("k", i), strings.Repeat("large ", 1000))
		}
		r.flush()
		v, response := r.store.View(), make([]byte, 1<<20)
		return testing.AllocsPerRun(20, func() {
			rest := response
			_, err := v.RangeEncoded([]byte{0}, []byte{0}, RangeOptions{}, func(size int) (place []byte) {
				place, rest = rest[:size], rest[size:]
				return place
			})
			if err != nil {
				t.Fatal(err)
			}
		})
	}
	if plain, compressed := allocations(false), allocations(true); compressed > plain+10 {
		t.Errorf("%v allocations for 100 compressed rows, %v for plain ones", compressed, plain)
	}
}

func FuzzCompressedRow(f *testing.F) {
	kv := &mvccpb.KeyValue{Key: []byte("k"), Value: make([]byte, 2000), CreateRevision: 2, ModRevision: 2, Version: 1, Lease: -1}
	row := appendCompressedRow(nil, nil, &Event{KV: kv})
	for n := range len(row) - checksumBytes {
		f.Add(row[1 : n+1])
	}
	f.Fuzz(func(t *testing.T, rest []byte) {
		content := append([]byte{compressedMark}, rest...)
		size, _ := pairSize(content)
		if pair, err := appendPair(nil, content); err == nil && len(pair) != size || err != nil && !errors.Is(err, backend.ErrDamaged) {
			t.Errorf("%d bytes, %v; want %d", len(pair), err, size)
		}
	})
}
