package backend

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// The plan is compared with the pages that bbolt allocates. bbolt splits merged leaves again, which can round up to further pages.
func TestPlannedRemovalBoundsTheDirtyPages(t *testing.T) {
	const rows, limitPages = 1200, 128
	for _, c := range []struct {
		name string
		// row returns the size of a row in sixteenths of a page, and whether it is removed.
		row         func(i int, rng *rand.Rand) (size int, removed bool)
		mostCommits int
	}{
		{"small between large", func(i int, _ *rand.Rand) (int, bool) { return i % 2 * 64, i%2 == 0 }, 40},
		{"merged into large", func(i int, _ *rand.Rand) (int, bool) { return []int{64, 64, 8, 1}[i%4], i%4 == 2 }, 40},
		{"consecutive", func(i int, _ *rand.Rand) (int, bool) { return 32, i > 0 }, 1},
		{"skewed", func(_ int, rng *rand.Rand) (int, bool) { return 1 << rng.IntN(9) / 2, rng.IntN(3) > 0 }, 40},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := mustCreate(t, newFS(t), nil)
			defer d.Close()
			var b Batch
			var keys [][]byte
			rng := rand.New(rand.NewPCG(1, 1))
			for i := range rows {
				key := fmt.Appendf(nil, "%08d", i)
				size, removed := c.row(i, rng)
				if b.Put(Key, key, make([]byte, size*d.pageSize/16)); removed {
					keys = append(keys, key)
				}
			}
			testkit.Must(t, d.Commit(&b))
			allocated := func() int { stats := d.bolt.Stats(); return int(stats.TxStats.GetPageCount()) }
			for commits := 1; len(keys) > 0; commits++ {
				r, err := d.PlanRemoval(slices.Values(keys), func(r Removal) bool { return r.DirtyBytes <= limitPages*d.pageSize })
				testkit.Must(t, err)
				b.Reset()
				for _, key := range keys[:r.Rows] {
					b.Delete(Key, key)
				}
				before := allocated()
				testkit.Must(t, d.Commit(&b))
				planned, actual := r.DirtyBytes/d.pageSize, allocated()-before
				t.Logf("%d rows: %d pages planned, %d allocated", r.Rows, planned, actual)
				if planned > limitPages || actual > planned+limitPages/4 || commits > c.mostCommits {
					t.Fatalf("commit %d is too large, or one too many", commits)
				}
				keys = keys[r.Rows:]
			}
		})
	}
}
