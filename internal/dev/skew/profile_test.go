package skew

import (
	"bytes"
	"fmt"
	"testing"
)

func TestSeedsReachTheLimitsInEveryCombination(t *testing.T) {
	type reached struct{ longestKey, largestValue, extremeLease, noCompactions bool }
	combinations := map[reached]bool{}
	for seed := range uint64(300) {
		p := &Profile{Seed: seed, LongestKey: 1000, LargestValue: 20_000}
		r := reached{extremeLease: p.Lease(2) != 2, noCompactions: p.Omits(Compactions)}
		for i := range 100 {
			short := fmt.Append(nil, i)
			key, value := p.Key(short), p.Value(short)
			if !bytes.Equal(key, p.Key(short)) || !bytes.Equal(value, p.Value(short)) {
				t.Fatalf("seed %d has two results for %q", seed, short)
			}
			if len(key) > p.LongestKey || len(value) > p.LargestValue {
				t.Fatalf("seed %d has a key of %d bytes and a value of %d bytes", seed, len(key), len(value))
			}
			r.longestKey = r.longestKey || len(key) == p.LongestKey
			r.largestValue = r.largestValue || len(value) == p.LargestValue
		}
		combinations[r] = true
	}
	if len(combinations) != 16 {
		t.Errorf("the seeds have only these combinations: %+v", combinations)
	}
}
