package clusterstatus

import (
	"math"
	"slices"
	"testing"
)

func TestQuantile(t *testing.T) {
	counts := func(at map[int]uint64) Counts {
		c := make(Counts, len(LatencyBounds)+1)
		for i, n := range at {
			c[i] = n
		}
		return c
	}
	for _, c := range []struct {
		counts Counts
		share  float64
		want   float64
	}{
		{nil, 0.99, 0},
		{counts(nil), 0.99, 0},
		{counts(map[int]uint64{0: 100}), 0.5, 0.5},
		{counts(map[int]uint64{0: 50, 3: 50}), 0.75, 6}, // halfway between 4 and 8 ms
		{counts(map[int]uint64{len(LatencyBounds): 1}), 0.5, 8192},
		{make(Counts, 40), 0.5, 0}, // a later build may count by more bounds
	} {
		if got := quantile(c.counts, c.share); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%v at %v: %v, want %v", c.counts, c.share, got, c.want)
		}
	}
}

// A member that was started again counts from 0.
func TestSince(t *testing.T) {
	if got := since(Counts{5, 7}, Counts{2, 7}); !slices.Equal(got, Counts{3, 0}) {
		t.Error(got)
	}
	if got := since(Counts{1, 0}, Counts{2, 7}); !slices.Equal(got, Counts{1, 0}) {
		t.Errorf("after a start: %v", got)
	}
}
