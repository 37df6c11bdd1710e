package mvcc

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// Each key's usage is the size of its rows in the model, through compactions, compressed flushes and restarts.
func TestUsageMatchesModel(t *testing.T) {
	testkit.RunSeeds(t, 10, func(t *testing.T, rng *rand.Rand) {
		r, m := newRig(t), newModel()
		r.compress = true
		for step := range 400 {
			key := fmt.Sprint("k", rng.IntN(8))
			switch n := rng.IntN(40); {
			case n < 25:
				value := strings.Repeat("v", rng.IntN(3000))
				r.put(key, value)
				m.put(key, value, 0)
			case n < 34 && m.get(key, m.revision) != nil:
				r.delete(key, "")
				m.delete(key)
			case n == 34 && m.revision > max(m.compact, 0):
				m.compact = m.revision - rng.Int64N(m.revision-max(m.compact, 0))
				if err := r.store.Compact(m.compact); err != nil {
					t.Fatal(err)
				}
			case n == 35:
				r.store.CompactStep(rng.IntN(20))
			case n == 36:
				r.flush()
				r.reopen()
			}
			m.end()

			want, unlinked := map[string]KeyUsage{}, int64(0)
			for i := range m.rows {
				e := &m.rows[i]
				if !m.survives(e, m.compact) {
					continue
				}
				k, v := stored(e)
				size, key := int64(len(k)+len(v)+checksumBytes), string(e.KV.Key)
				newest, u := m.newest(key, m.revision).Rev == e.Rev, want[key]
				switch {
				case e.Delete && e.Rev.Main == m.compact && !newest:
					unlinked += size
					continue
				case newest && !e.Delete:
					u.Current, u.Version = size, e.KV.Version
				default:
					u.History += size
				}
				u.Key, u.Revisions = key, u.Revisions+1
				want[key] = u
			}
			got, sum, v := map[string]KeyUsage{}, unlinked, r.store.View()
			err := v.Usage([]byte{0}, []byte{0}, func(u KeyUsage) { got[u.Key], sum = u, sum+u.Current+u.History })
			if err != nil || !maps.Equal(got, want) || sum != v.LiveBytes() {
				t.Fatalf("step %d: %d of %d bytes (%v)\n got %v\nwant %v", step, sum, v.LiveBytes(), err, got, want)
			}
		}
	})
}

// A scan pauses within the history of a single key, and ends if the pause fails.
func TestUsageIsPaced(t *testing.T) {
	r := newRig(t)
	for range 2 * paceKeys {
		r.put("k", "v")
	}
	stop := errors.New("stop")
	v := r.store.View().Paced(func(int, int) error { return stop })
	if err := v.Usage([]byte{0}, []byte{0}, func(KeyUsage) { t.Error("the scan did not pause") }); err != stop {
		t.Errorf("got %v, want the error of the pause", err)
	}
	if cost := v.UsageCost([]byte{0}, []byte{0}); cost.Keys != 2*paceKeys {
		t.Errorf("the cost is %d keys, want %d", cost.Keys, 2*paceKeys)
	}
}
