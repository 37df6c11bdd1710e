package ordered

import (
	"slices"
	"testing"
)

func TestClonesAreIndependent(t *testing.T) {
	original := NewMap[int, int]()
	for key := range 1000 {
		original.Set(key, key)
	}
	frozen := original.Clone()
	derived := frozen.CloneImmutable()
	original.Set(1, -1)
	derived.Delete(2)
	for name, c := range map[string]struct {
		m    Map[int, int]
		want []int
	}{"original": {original, []int{0, -1, 2}}, "frozen": {frozen, []int{0, 1, 2}}, "derived": {derived, []int{0, 1, 3}}} {
		if got := slices.Collect(c.m.Values())[:3]; !slices.Equal(got, c.want) {
			t.Errorf("the %s map begins with %v, want %v", name, got, c.want)
		}
	}
}
