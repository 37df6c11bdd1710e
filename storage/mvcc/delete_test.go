package mvcc

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// TestMoveRuns moves ranges between two trees one leaf at a time, and compares the trees and their copies with maps.
func TestMoveRuns(t *testing.T) {
	rng := testkit.Rand(t)
	const keys = 5000
	key := func(n int) string { return fmt.Sprintf("%06d", n) + strings.Repeat("/", n%20) }
	trees, models := [2]tree{}, [2]map[string]item{{}, {}}
	for n := range keys {
		models[0][key(n)] = item{version: int64(n)}
		trees[0].put(key(n), func(*item) item { return models[0][key(n)] })
	}
	for range 150 {
		from, start := rng.IntN(2), rng.IntN(keys)
		to := 1 - from
		s := span{from: key(start), to: key(start + rng.IntN(1+keys>>rng.IntN(10))), unbounded: rng.IntN(20) == 0}
		var copies [2]tree
		var before [2]map[string]item
		if rng.IntN(2) == 0 {
			copies, before = [2]tree{trees[0].copy(), trees[1].copy()}, [2]map[string]item{maps.Clone(models[0]), maps.Clone(models[1])}
		}
		for r := trees[from].firstRun(s); r.len() > 0; r = trees[from].firstRun(s) {
			var items []item
			for i := r.from; i < r.to; i++ {
				items = append(items, *r.leaf.item(i))
			}
			trees[to].addRun(r, items)
			trees[from].removeRun(r)
		}
		for k, it := range models[from] {
			if k >= s.from && !s.ends(k) {
				models[to][k] = it
				delete(models[from], k)
			}
		}
		for i := range trees {
			sameTree(t, &trees[i], models[i], rng)
			sameTree(t, &copies[i], before[i], rng)
		}
	}
}

// Packed deletions have the events, hash and rows of unpacked ones, also between puts, with leases and across blocks.
func TestPackedDeletionsEqualUnpacked(t *testing.T) {
	const keys = 100 // too few to be packed by default
	key := func(n int) []byte {
		return fmt.Appendf(nil, "%03d%s", n, strings.Repeat("k", n*n*n%(packBytes+5000)))
	}
	type result struct {
		changes, events []Event
		hash            HashKV
		rows            []string
	}
	deleteAll := func(recent Recent, wantPacked bool) (got result) {
		r := newRig(t)
		r.recent = recent
		r.load()
		w := r.store.Begin()
		for n := range keys {
			w.Put(key(n), nil, int64(n/3%4-1)<<60)
		}
		w.End()
		w = r.store.Begin()
		w.DeleteRange(nil, key(40))
		w.Put(key(7), []byte("again"), 1)
		w.DeleteRange(key(90), nil)
		w.DeleteRange(key(40), []byte{0})
		got.changes = w.Changes()
		w.End()
		if packed := len(r.store.overlay) < r.store.overlayRows; packed != wantPacked {
			t.Fatalf("with %+v the overlay has %d elements for %d rows", recent, len(r.store.overlay), r.store.overlayRows)
		}
		v := r.store.View()
		var err error
		if got.events, _, err = v.Events(v.Revision(), 1); err != nil {
			t.Fatal(err)
		}
		if got.hash, err = v.HashKV(0); err != nil {
			t.Fatal(err)
		}
		r.flushStep()
		r.giveUp()
		r.flush()
		r.reopen()
		err = r.db.Read(func(tx *bbolt.Tx) error {
			return tx.Bucket(backend.Key).ForEach(func(k, v []byte) error {
				got.rows = append(got.rows, string(k), string(v))
				return nil
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	want, got := deleteAll(Recent{}, false), deleteAll(Recent{Rows: -1}, true)
	same := func(a, b Event) bool {
		return a.Rev == b.Rev && a.Delete == b.Delete && a.PrevLease == b.PrevLease && proto.Equal(a.KV, b.KV)
	}
	if len(want.changes) != keys+1 || !slices.EqualFunc(got.changes, want.changes, same) {
		t.Errorf("the transaction's changes differ: %d packed, %d unpacked", len(got.changes), len(want.changes))
	}
	if !slices.EqualFunc(got.events, want.changes, same) {
		t.Error("the view's events differ")
	}
	if got.hash != want.hash {
		t.Errorf("hash %v, want %v", got.hash, want.hash)
	}
	if !slices.Equal(got.rows, want.rows) {
		t.Error("the stored rows differ")
	}
}

// heap returns the live bytes of the heap, and all bytes ever allocated.
func heap() (live, allocated int64) {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties bbolt's pool of pages
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc), int64(m.TotalAlloc)
}

// TestMemoryPerDeletedKey measures what a large deletion takes until bbolt has it, while a view still holds the old index, and afterwards.
func TestMemoryPerDeletedKey(t *testing.T) {
	for _, c := range []struct {
		name                   string
		keys, keyBytes, ranges int
	}{
		{"one range", 64_000, 16, 1},
		{"128 ranges", 64_000, 16, 128},
		{"key by key", 64_000, 16, 0},
		{"long keys", 12_800, 1024, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			key := func(n int) []byte { return fmt.Appendf(nil, "%0*d", c.keyBytes, n) }
			r := newRig(t)
			r.recent = Recent{Rows: 256}
			r.load()
			for n := range c.keys {
				r.put(string(key(n)), "")
				if n%1000 == 999 {
					r.flush()
				}
			}
			r.flush()
			old := r.store.View()
			liveBefore, allocatedBefore := heap()
			check := func(what string, got int64, most int) {
				t.Helper()
				t.Logf("%s: %d bytes per key", what, got/int64(c.keys))
				if got > int64(most*c.keys) {
					t.Errorf("%s: want at most %d", what, most)
				}
			}

			w := r.store.Begin()
			for i := range c.ranges {
				w.DeleteRange(key(i*c.keys/c.ranges), key((i+1)*c.keys/c.ranges))
			}
			for n := 0; c.ranges == 0 && n < c.keys; n++ {
				w.DeleteRange(key(n), nil)
			}
			w.End()
			r.flushStep()
			live, allocated := heap()
			check("live before the commit", live-liveBefore, 190+c.keyBytes*9/4)
			if c.ranges > 0 {
				check("allocated before the commit", allocated-allocatedBefore, 240+c.keyBytes*7/2)
			}
			runtime.KeepAlive(old)

			r.flush()
			r.batch.Reset()
			live, _ = heap()
			check("live after the flush", live-liveBefore, 125+c.keyBytes*5/4)

			r.compact(r.store.Revision())
			r.put("a", "")
			r.compact(r.store.Revision())
			for !r.store.CompactStep(c.keys) {
			}
			r.flush()
			r.batch.Reset()
			live, _ = heap()
			check("live after the compaction", live-liveBefore, -40-c.keyBytes*9/10)
			runtime.KeepAlive(r)
		})
	}
}

func TestCountKeys(t *testing.T) {
	const keys = 3000
	key := func(n int) []byte { return fmt.Appendf(nil, "%05d%s", n, strings.Repeat("/", n%7)) }
	r := newRig(t)
	for n := range keys {
		r.put(string(key(n)), "")
	}
	r.delete(string(key(1000)), string(key(1100)))
	v := r.store.View()
	for _, bounds := range [][]int{
		{}, {5, 5}, {9, 3}, {3, 9}, {0, keys}, {33, 2999}, {1000, 1100}, {2000, -1}, {900, 1500, 10, 950, 20, 30, 1500, 1501, 2900, -1, 2950, 2960},
	} {
		var ranges []KeyRange
		covered := map[int]bool{}
		for b := range slices.Chunk(bounds, 2) {
			end := key(max(b[1], 0))
			if b[1] < 0 {
				b[1], end = keys, []byte{0}
			}
			ranges = append(ranges, KeyRange{key(b[0]), end})
			for n := b[0]; n < b[1]; n++ {
				if n/100 != 10 {
					covered[n] = true
				}
			}
		}
		wantBytes := int64(0)
		for n := range covered {
			wantBytes += int64(len(key(n)))
		}
		if got, gotBytes := v.CountKeys(ranges); got != len(covered) || gotBytes != wantBytes {
			t.Errorf("%v: %d keys of %d bytes, want %d of %d", bounds, got, gotBytes, len(covered), wantBytes)
		}
	}
}
