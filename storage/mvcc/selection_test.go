package mvcc

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func numbered(i int) []byte { return fmt.Appendf(nil, "%05d", i) }

// selectFrom is the reference for the options of a range. It takes all pairs of the range, in key order.
func selectFrom(all []*mvccpb.KeyValue, o RangeOptions) RangeResult {
	res := RangeResult{Count: len(all)}
	if o.CountOnly {
		return res
	}
	if o.ScanLimit > 0 && (o.Filter != nil || o.SortBy != ByKey) {
		all = all[:min(len(all), o.ScanLimit)]
	}
	for _, kv := range all {
		if o.Filter == nil || o.Filter.Keep(kv) {
			res.KVs = append(res.KVs, proto.CloneOf(kv))
		}
	}
	slices.SortStableFunc(res.KVs, func(a, b *mvccpb.KeyValue) int {
		if o.Descend {
			a, b = b, a
		}
		return [...]int{
			ByKey: bytes.Compare(a.Key, b.Key), ByValue: bytes.Compare(a.Value, b.Value), ByVersion: cmp.Compare(a.Version, b.Version),
			ByCreateRevision: cmp.Compare(a.CreateRevision, b.CreateRevision), ByModRevision: cmp.Compare(a.ModRevision, b.ModRevision),
		}[o.SortBy]
	})
	if res.More = o.Limit > 0 && len(res.KVs) > o.Limit; res.More {
		res.KVs = res.KVs[:o.Limit]
	}
	if o.KeysOnly {
		for _, kv := range res.KVs {
			kv.Value = nil
		}
	}
	return res
}

func anyOptions(rng *rand.Rand, revision int64) RangeOptions {
	o := RangeOptions{
		Revision: rng.Int64N(2) * rng.Int64N(revision+1), Limit: rng.IntN(1 << rng.IntN(11)),
		CountOnly: rng.IntN(10) == 0, KeysOnly: rng.IntN(2) == 0, Descend: rng.IntN(2) == 0,
		SortBy: SortField(rng.IntN(2) * rng.IntN(5)),
	}
	switch since := rng.Int64N(revision); rng.IntN(5) {
	case 0:
		o.Filter = &Filter{Keep: func(kv *mvccpb.KeyValue) bool { return kv.CreateRevision > since && kv.Lease != 1 }}
	case 1:
		o.Filter = &Filter{Keep: func(kv *mvccpb.KeyValue) bool { return len(kv.Value)%3 == 0 }, Values: true}
	}
	if !o.Descend && rng.IntN(4) == 0 {
		o.ScanLimit = o.Limit + 1
	}
	return o
}

// TestSelection compares every combination of options with the reference, on a store that spans several slices and tree levels, and
// has rows in bbolt, in the overlay and in an open transaction.
func TestSelection(t *testing.T) {
	const keys = 3 * scanRows
	testkit.RunSeeds(t, 2, func(t *testing.T, rng *rand.Rand) {
		r := newRig(t)
		change := func(w *WriteTxn) {
			for range 1 + rng.IntN(20) {
				if k := rng.IntN(keys); rng.IntN(60) == 0 {
					w.DeleteRange(numbered(k), numbered(k+rng.IntN(1<<rng.IntN(8))))
				} else {
					w.Put(numbered(k), bytes.Repeat([]byte{byte(rng.IntN(4))}, rng.IntN(1<<rng.IntN(12))), rng.Int64N(3))
				}
			}
		}
		for i := range 400 {
			w := r.store.Begin()
			change(w)
			w.End()
			if i == 360 {
				r.flush()
				r.reopen()
			}
		}
		w := r.store.Begin()
		change(w)
		v := w.View()
		change(w)
		defer w.End()
		for i := range 300 {
			from, o := rng.IntN(keys), anyOptions(rng, v.Revision())
			key, end := numbered(from), [][]byte{nil, {0}, numbered(from + rng.IntN(keys)), numbered(rng.IntN(keys))}[rng.IntN(4)]
			reader := []Reader{v, w}[i%2]
			all, err := reader.Range(key, end, RangeOptions{Revision: o.Revision})
			if err != nil {
				t.Fatal(err)
			}
			want := selectFrom(all.KVs, o)
			got, err := reader.Range(key, end, o)
			if err != nil || !sameResult(got, want) || got.More != want.More {
				t.Fatalf("[%s, %s) %+v: %d of %d pairs, more %t, %v; want %d of %d, more %t", key, end, o,
					len(got.KVs), got.Count, got.More, err, len(want.KVs), want.Count, want.More)
			}
			if reader == v {
				checkEncoded(t, v, key, end, o, want)
			}
		}
	})
}

// checkEncoded checks Measure and RangeEncoded against the result of a range.
func checkEncoded(t *testing.T, v *View, key, end []byte, o RangeOptions, want RangeResult) {
	t.Helper()
	var encoded []byte
	for _, kv := range want.KVs {
		encoded = AppendKeyValue(encoded, kv)
	}
	if size, err := v.Measure(key, end, o); err != nil || size.Pairs < len(want.KVs) || size.Encoded < int64(len(encoded)) {
		t.Fatalf("[%s, %s) %+v: measured %+v, %v, but the result has %d pairs of %d bytes", key, end, o, size, err, len(want.KVs), len(encoded))
	}
	if o.Filter != nil || o.SortBy != ByKey && o.KeysOnly {
		return
	}
	var got [][]byte
	count, err := v.RangeEncoded(key, end, o, func(size int) []byte {
		got = append(got, make([]byte, size))
		return got[len(got)-1]
	})
	if err != nil || count != want.Count || !bytes.Equal(bytes.Join(got, nil), encoded) {
		t.Fatalf("[%s, %s) %+v: encoded %d of %d pairs, %v; want %d of %d", key, end, o, len(got), count, err, len(want.KVs), want.Count)
	}
}

const (
	listKeys       = 20_000
	listValueBytes = 500
	listRevision   = 2
)

// listView has listKeys keys in bbolt that were created at listRevision. A later revision updates, deletes and creates one key each.
func listView(t *testing.T) *View {
	r := newRig(t)
	w := r.store.Begin()
	for i := range listKeys {
		w.Put(numbered(2*i), fmt.Appendf(nil, "%0*d", listValueBytes, i*7919%listKeys), 0)
	}
	w.End()
	w = r.store.Begin()
	w.Put(numbered(10), nil, 0)
	w.DeleteRange(numbered(listKeys), nil)
	w.Put(numbered(listKeys/2+1), nil, 0)
	w.End()
	r.flush()
	return r.store.View()
}

// TestRangeWork bounds what ranges visit, read and allocate, and checks that Estimate and Measure predict it.
func TestRangeWork(t *testing.T) {
	const (
		row   = listValueBytes + 50
		all   = listKeys + 2
		small = 64 << 10
	)
	nothing := func(*mvccpb.KeyValue) bool { return false }
	v := listView(t)
	for name, c := range map[string]struct {
		o                      RangeOptions
		keys, bytes, allocated int
	}{
		"values":             {RangeOptions{}, all, all * row, all * (row*testkit.AllocationFactor + 500)},
		"keys only":          {RangeOptions{KeysOnly: true}, all, 0, all * 250},
		"past keys only":     {RangeOptions{KeysOnly: true, Revision: listRevision}, all, 2 * row, all * 250},
		"last key":           {RangeOptions{Descend: true, Limit: 1}, 2, row, small},
		"newest key":         {RangeOptions{SortBy: ByCreateRevision, Descend: true, Limit: 1}, all, row, small},
		"smallest values":    {RangeOptions{SortBy: ByValue, Limit: 3}, all + 3, (all + 3) * row, 3 * paceBytes},
		"filter":             {RangeOptions{Filter: &Filter{Keep: nothing}, Limit: 1}, all, 0, small},
		"filter on values":   {RangeOptions{Filter: &Filter{Keep: nothing, Values: true}, KeysOnly: true, Limit: 1}, all, all * row, 3 * paceBytes},
		"past page":          {RangeOptions{Revision: listRevision, Limit: 10}, 200, 10 * row, small},
		"past count":         {RangeOptions{Revision: listRevision, CountOnly: true}, 300, 0, small},
		"sort without limit": {RangeOptions{SortBy: ByModRevision, KeysOnly: true}, 4 * all, 0, all * 700},
	} {
		t.Run(name, func(t *testing.T) {
			var keys, bytes int
			paced := v.Paced(func(k, b int) error {
				if k > paceKeys+maxEntries || b > 2*paceBytes || v.OpenReads() > 0 {
					t.Errorf("paused after %d keys and %d bytes, with %d open bbolt transactions", k, b, v.OpenReads())
				}
				keys, bytes = keys+k, bytes+b
				return nil
			})
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			res, err := paced.Range([]byte{0}, []byte{0}, c.o)
			runtime.ReadMemStats(&after)
			if err != nil || res.Count != listKeys {
				t.Fatalf("count %d, %v", res.Count, err)
			}
			keys, bytes = keys+paced.pacer.keys, bytes+paced.pacer.bytes
			if allocated := int(after.TotalAlloc - before.TotalAlloc); keys > c.keys || bytes > c.bytes || allocated > c.allocated {
				t.Errorf("visited %d keys, read %d bytes and allocated %d; want at most %d, %d and %d",
					keys, bytes, allocated, c.keys, c.bytes, c.allocated)
			}
			near := func(a, b int) bool { return a <= 3*b+2*row && b <= 3*a+2*row }
			if cost := v.Estimate([]byte{0}, []byte{0}, c.o); !near(cost.Keys, keys) || !near(int(cost.Bytes), bytes) {
				t.Errorf("estimated %+v, but visited %d keys and read %d bytes", cost, keys, bytes)
			}
			runtime.GC()
			runtime.GC() // the second cycle empties sync.Pools
			runtime.ReadMemStats(&after)
			runtime.KeepAlive(res)
			runtime.GC()
			runtime.ReadMemStats(&before)
			held := int64(after.HeapAlloc) - int64(before.HeapAlloc)
			if size, err := v.Measure([]byte{0}, []byte{0}, c.o); err != nil || size.Memory+small < held || size.Memory > int64(c.allocated)*2 {
				t.Errorf("measured %+v, %v, but the result holds %d bytes", size, err, held)
			}
		})
	}
}

// An error from pause ends a read, whatever its phase.
func TestPauseEndsRead(t *testing.T) {
	v, stop := listView(t), errors.New("stop")
	everything := []byte{0}
	for name, read := range map[string]func(*View, RangeOptions) error{
		"Range": func(v *View, o RangeOptions) error {
			_, err := v.Range(everything, everything, o)
			return err
		},
		"RangeEncoded": func(v *View, o RangeOptions) error {
			o.SortBy = ByKey
			_, err := v.RangeEncoded(everything, everything, o, newPlace)
			return err
		},
		"RangeSizes": func(v *View, o RangeOptions) error { return v.RangeSizes(everything, everything, o, func(int) {}) },
		"Measure": func(v *View, o RangeOptions) error {
			_, err := v.Measure(everything, everything, o)
			return err
		},
	} {
		for _, o := range []RangeOptions{{}, {KeysOnly: true, Descend: true}, {SortBy: ByValue}} {
			pauses := 0
			if err := read(v.Paced(func(int, int) error { pauses++; return nil }), o); err != nil || pauses < listKeys/paceKeys {
				t.Fatalf("%s %+v: %d pauses, %v", name, o, pauses, err)
			}
			for _, last := range []int{1, pauses / 2, pauses * 3 / 4, pauses} {
				left := last
				err := read(v.Paced(func(int, int) error {
					if left--; left == 0 {
						return stop
					}
					return nil
				}), o)
				if !errors.Is(err, stop) || left != 0 {
					t.Errorf("%s %+v: pause %d of %d failed, but the read made %d more and returned %v", name, o, last, pauses, -left, err)
				}
			}
		}
	}
}
