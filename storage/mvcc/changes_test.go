package mvcc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// TestScanRanges compares what the index finds with a scan of all history, across flushes, compactions and restarts, and with
// keys that change several times in a revision.
func TestScanRanges(t *testing.T) {
	for seed := range uint64(10) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			db, err := backend.Create(memfs.New(1, t.TempDir()), "state", backend.Options{MapBytes: 1 << 24, NoSync: true}, nil)
			must(err)
			defer db.Close()
			s, err := Open(db, Recent{Rows: 30})
			must(err)
			key := func() string { return string(rune('a' + rng.IntN(8))) }
			for range 300 {
				txn := s.Begin()
				for range 1 + rng.IntN(3) {
					if rng.IntN(3) == 0 {
						txn.DeleteRange([]byte(key()), []byte(key()))
					} else {
						txn.Put([]byte(key()), []byte("v"), 0)
					}
				}
				txn.End()
				if rng.IntN(30) == 0 && s.Compact(s.Revision()-rng.Int64N(40)) == nil {
					s.CompactStep(1000)
				}
				if rng.IntN(20) == 0 {
					var b backend.Batch
					s.Seal().AddTo(&b)
					must(db.Commit(&b))
					if s.Flushed(); rng.IntN(3) == 0 {
						s, err = Open(db, Recent{Rows: 30})
						must(err)
					}
				}
				v := s.View()
				r := RangeSince{Key: key(), End: []string{"", "", "\x00", "e"}[rng.IntN(4)], Since: max(v.compact, 2, v.revision-rng.Int64N(60))}
				var got, want []string
				into := func(list *[]string) func(*Event) bool {
					return func(e *Event) bool {
						if k := string(e.KV.Key); k == r.Key && r.End == "" || k >= r.Key && !r.span().ends(k) {
							*list = append(*list, fmt.Sprint(e.Rev, k, e.Delete, e.KV.Version))
						}
						return true
					}
				}
				must(v.Scan(Revision{Main: r.Since}, into(&want)))
				must(v.ScanRanges([]RangeSince{r}, into(&got)))
				if !slices.Equal(got, want) {
					t.Fatalf("%+v:\ngot  %v\nwant %v", r, got, want)
				}
			}
		})
	}
}
