package watch

import (
	"math/rand/v2"
	"testing"
)

// TestRanges compares what the lookups find with a look at every range.
func TestRanges(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	key := func() string {
		b := make([]byte, 1+rng.IntN(3))
		for i := range b {
			b[i] = []byte{0, 'a', 'b', 0xff}[rng.IntN(4)]
		}
		return string(b)
	}
	r := newRanges()
	held := map[*group]bool{}
	for range 1500 {
		from := key()
		g := r.at(keyRange{from, []string{"", prefixEnd(from), "\x00", key()}[rng.IntN(4)]})
		if again := r.at(g.keyRange); again != g {
			t.Fatalf("two groups for [%q, %q)", g.key, g.end)
		}
		if held[g] = true; rng.IntN(3) == 0 {
			r.remove(g)
			delete(held, g)
		}
		found := map[*group]bool{}
		k := key()
		var taken []*group
		for g := r.take([]byte(k)); g != nil; g = r.take([]byte(k)) {
			if found[g] {
				t.Fatalf("%q finds [%q, %q) twice", k, g.key, g.end)
			}
			found[g], taken = true, append(taken, g)
		}
		for _, g := range taken {
			r.putBack(g)
		}
		found[r.keys[k]] = true
		for g := range held {
			if found[g] != contains(g.key, g.end, []byte(k)) {
				t.Fatalf("%q and [%q, %q): found %t", k, g.key, g.end, found[g])
			}
		}
	}
	for g := range held {
		r.remove(g)
	}
	if n := len(r.keys) + len(r.spans) + len(r.all); n > 0 || r.tree.root != nil {
		t.Errorf("%d entries left behind by groups that were removed", n)
	}
}
