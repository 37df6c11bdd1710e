package mvcc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestScanRanges compares what the index finds with a scan of all history, across flushes, compactions and restarts, and with
// keys that change several times in a revision. Few keys have long histories, and many keys make a deep tree.
func TestScanRanges(t *testing.T) {
	testkit.RunSeeds(t, testkit.Size(3, 10), func(t *testing.T, rng *rand.Rand) {
		for _, keys := range []int{8, 100, 2000} {
			r := newRig(t)
			r.recent, r.compress = Recent{Rows: 30}, true
			r.load()
			r.putEach("", keys, 1)
			for range 300 {
				older := r.store.View()
				changeSome(r, rng, keys)
				compareScans(t, older, rng, keys)
				if rng.IntN(30) == 0 {
					_ = r.store.Compact(r.store.Revision() - rng.Int64N(40)) // may be compacted already
				}
				r.store.CompactStep(rng.IntN(20))
				if rng.IntN(20) == 0 {
					if r.flush(); rng.IntN(3) == 0 {
						r.reopen()
					}
				}
				compareScans(t, r.store.View(), rng, keys)
			}
		}
	})
}

func paddedKey(prefix string, i int) []byte { return fmt.Appendf(nil, "%s%06d", prefix, i) }

// putEach puts n keys in one revision.
func (r *rig) putEach(prefix string, n, valueBytes int) {
	txn := r.store.Begin()
	for i := range n {
		txn.Put(paddedKey(prefix, i), make([]byte, valueBytes), 0)
	}
	txn.End()
}

func changeSome(r *rig, rng *rand.Rand, keys int) {
	txn := r.store.Begin()
	for range 1 + rng.IntN(5) {
		if i := rng.IntN(keys); rng.IntN(4) == 0 {
			txn.DeleteRange(paddedKey("", i), paddedKey("", i+1<<rng.IntN(7)))
		} else {
			txn.Put(paddedKey("", i), make([]byte, 1<<rng.IntN(12)), 0)
		}
	}
	txn.End()
}

func compareScans(t *testing.T, v *View, rng *rand.Rand, keys int) {
	t.Helper()
	key := func() string { return string(paddedKey("", rng.IntN(keys))) }
	ranges, from := make([]RangeSince, 1+rng.IntN(3)), v.revision
	for i := range ranges {
		ranges[i] = RangeSince{Key: key(), End: []string{"", "\x00", key()}[rng.IntN(3)], Since: max(v.compact, v.revision+1-rng.Int64N(60))}
		from = min(from, ranges[i].Since)
	}
	type change struct {
		rev     Revision
		key     string
		deleted bool
		version int64
		bytes   int
	}
	var got, want []change
	most, limit := 1<<rng.IntN(20), 1<<rng.IntN(10)
	into := func(list *[]change) func(*Event) bool {
		return func(e *Event) bool {
			k := string(e.KV.Key)
			if slices.ContainsFunc(ranges, func(r RangeSince) bool {
				return e.Rev.Main >= r.Since && (r.End == "" && k == r.Key || k >= r.Key && (r.End == "\x00" || k < r.End))
			}) {
				*list = append(*list, change{e.Rev, k, e.Delete, e.KV.Version, len(e.KV.Value)})
			}
			return len(*list) < most
		}
	}
	if err := v.Scan(Revision{Main: from}, into(&want)); err != nil {
		t.Fatal(err)
	}
	if err := v.scanRanges(ranges, limit, into(&got)); err != nil || !slices.Equal(got, want) {
		t.Fatalf("%+v, limit %d: error %v\ngot  %v\nwant %v", ranges, limit, err, got, want)
	}
}

// TestScanRangesSkipsOtherKeys counts the rows of other keys that are read for a range which shares all its revisions with them.
func TestScanRangesSkipsOtherKeys(t *testing.T) {
	const revisions, others = 100, 100
	for name, c := range map[string]struct {
		keys, perRevision, mostOthers int
		compact, recreate             bool
	}{
		"large range":       {keys: 140_000, perRevision: 1},
		"many overwrites":   {keys: 100, perRevision: 100},
		"recreated keys":    {keys: 10, perRevision: 1, recreate: true},
		"compact revision":  {keys: 10, perRevision: 1, compact: true, mostOthers: 2 * others},
		"many changed keys": {keys: 10_000, perRevision: 100, mostOthers: 7 * others},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.putEach("a", c.keys, 0)
			from, want, value := r.store.Revision()+1, 0, make([]byte, 1000)
			for rev := range revisions {
				txn := r.store.Begin()
				for i := range others {
					txn.Put(paddedKey("b", i), value, 0)
				}
				for i := range c.perRevision {
					key := paddedKey("a", (rev*c.perRevision+i)%c.keys)
					if c.recreate {
						want += txn.DeleteRange(key, nil)
					}
					txn.Put(key, nil, 0)
					want++
				}
				txn.End()
			}
			if c.compact {
				r.compact(from)
			}
			r.flush()
			rows := map[byte]int{}
			err := r.store.View().ScanRanges([]RangeSince{{Key: "a", End: "b", Since: from}}, func(e *Event) bool {
				rows[e.KV.Key[0]]++
				return true
			})
			if err != nil || rows['a'] != want || rows['b'] > c.mostOthers {
				t.Errorf("%d events, want %d; %d other rows, want at most %d; error %v", rows['a'], want, rows['b'], c.mostOthers, err)
			}
		})
	}
}
