package testkit

import (
	"slices"
	"testing"
)

func TestParseSeeds(t *testing.T) {
	if seeds, err := ParseSeeds("3,10..12"); err != nil || !slices.Equal(seeds, []uint64{3, 10, 11, 12}) {
		t.Errorf("got %v, %v", seeds, err)
	}
	for _, text := range []string{"x", "5..", "5..4"} {
		if _, err := ParseSeeds(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
