package mvcc

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestLoadedKeysAreInOrder: keys of any bytes, which share starts of any length, and more of them than one block of text takes.
func TestLoadedKeysAreInOrder(t *testing.T) {
	rng := testkit.Rand(t)
	model := map[string]item{}
	for size := 0; size < 4<<20; {
		key := []byte(strings.Repeat("/", 1+20*rng.IntN(4)))
		for range rng.IntN(3 * partBytes) {
			key = append(key, []byte{0, 0, 0xff, byte(rng.Uint32())}[rng.IntN(4)])
		}
		size += len(key)
		model[string(key)] = item{version: int64(size)}
	}
	loaded := reloaded(t, model)
	c := loaded.seek("")
	for i, key := range slices.Sorted(maps.Keys(model)) {
		if !c.more() {
			t.Fatalf("%d keys, want %d", i, len(model))
		}
		if e := c.entry(); e.key != key || *e.it != model[key] {
			t.Fatalf("key %d is %q with %v, want %q with %v", i, e.key, *e.it, key, model[key])
		}
		c.next()
	}
}
