package lease

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestViewsAreImmutable changes a set at random, and then compares every snapshot with what the set held when it was taken.
func TestViewsAreImmutable(t *testing.T) {
	const ids = 4
	rng := rand.New(rand.NewPCG(1, 2))
	s, model := NewSet(), map[int64]map[string]bool{}
	snapshots := map[*View]map[int64][]string{}
	for range 20_000 {
		id, key := 1+rng.Int64N(ids), fmt.Sprint(rng.IntN(500))
		switch d := rng.IntN(2000); {
		case model[id] == nil:
			s.Grant(Lease{ID: id, TTL: 1})
			model[id] = map[string]bool{}
		case d == 0:
			s.Drop(id)
			delete(model, id)
		case d < 40:
			want := map[int64][]string{}
			for id, keys := range model {
				want[id] = slices.Sorted(maps.Keys(keys))
			}
			snapshots[s.View()] = want
		case d < 800:
			s.Detach(id, key)
			delete(model[id], key)
		default:
			s.Attach(id, key)
			model[id][key] = true
		}
	}
	for v, leases := range snapshots {
		if v.Len() != len(leases) {
			t.Fatalf("%d leases, want %d", v.Len(), len(leases))
		}
		for id, want := range leases {
			keys, ok := v.Held(id)
			if got := slices.Collect(keys.All()); !ok || !slices.Equal(got, want) || keys.Bytes() != int64(len(strings.Join(want, ""))) {
				t.Fatalf("lease %d: found %t, %d bytes, keys %q; want %q", id, ok, keys.Bytes(), got, want)
			}
		}
	}
}

func TestViewOfAnUnchangedSetIsReused(t *testing.T) {
	s := NewSet()
	s.Grant(Lease{ID: 1, TTL: 1})
	if first := s.View(); s.View() != first {
		t.Error("a second snapshot was taken")
	}
}
