package mvcc

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
)

// TestTree compares a tree with a map after every few changes, and the copies taken on the way once it has gone on. Runs of
// keys in order, forwards and backwards, and of removals make it split, join and share in every place.
func TestTree(t *testing.T) {
	testkit.RunSeeds(t, testkit.Size(5, 20), testTree)
}

func testTree(t *testing.T, rng *rand.Rand) {
	type held struct {
		tree  tree
		model map[string]item
	}
	var copies []held
	var tr tree
	now := int64(0) // each change has its own
	model := map[string]item{}
	keys := 1 + rng.IntN(5000)
	key := func(n int) string { // of any length, and each with the start of others
		k := fmt.Sprintf("%06d", n)
		return k[:3+n%4] + strings.Repeat("/", n%50) + k[3+n%4:]
	}
	for range 60 {
		start, step, removing := rng.IntN(keys), 1+rng.IntN(3)-2*rng.IntN(2), rng.IntN(2) == 0
		scattered := rng.IntN(2) == 0
		for i := range rng.IntN(keys) {
			n := ((start+i*step)%keys + keys) % keys
			if scattered {
				n = rng.IntN(keys)
			}
			key := key(n)
			now++
			if rng.IntN(10) == 0 { // as often as views are taken, so that leaves are amended
				tr.copy()
			}
			was, there := model[key]
			if removing {
				if got := tr.remove(key); got != there {
					t.Fatalf("remove %s: %t, want %t", key, got, there)
				}
				delete(model, key)
				continue
			}
			tr.put(key, func(it *item) item {
				if (it != nil) != there || there && *it != was {
					t.Fatalf("put %s finds %v, want %v", key, it, was)
				}
				model[key] = item{created: was.created + 1, version: now}
				return model[key]
			})
		}
		sameTree(t, &tr, model, rng)
		if rng.IntN(3) == 0 {
			copies = append(copies, held{tr.copy(), maps.Clone(model)})
		}
		if rng.IntN(5) == 0 {
			tr = reloaded(t, model)
			sameTree(t, &tr, model, rng)
		}
	}
	for _, c := range copies {
		sameTree(t, &c.tree, c.model, rng)
	}
}

// reloaded makes a tree as a restart does.
func reloaded(t *testing.T, model map[string]item) tree {
	t.Helper()
	l := newLoading(0)
	for range 2 {
		for key, it := range model {
			k, _ := l.findOrAdd([]byte(key), l.hash([]byte(key)))
			k.item = it
		}
	}
	tr, dead := l.index(env.OneByOne)
	if dead.len() > 0 {
		t.Fatalf("%d keys without a pair", dead.len())
	}
	if tr.root != nil {
		fits(t, tr.root)
	}
	return tr
}

// fits checks that no node has more room than it is given when it grows.
func fits(t *testing.T, n *node) {
	t.Helper()
	if n.leaf() && cap(n.items) > roomFor(len(n.items)) || cap(n.names.text) > textRoom(len(n.names.text)) {
		t.Fatalf("a node with %d keys of %d bytes has room for %d of %d", len(n.items), len(n.names.text), cap(n.items), cap(n.names.text))
	}
	for _, c := range n.children {
		fits(t, c)
	}
}

// sameTree reads a tree in every way and looks at its form.
func sameTree(t *testing.T, tr *tree, model map[string]item, rng *rand.Rand) {
	t.Helper()
	if tr.root != nil {
		wellFormed(t, tr.root, "", "~")
	}
	sorted := slices.Sorted(maps.Keys(model))
	if tr.len() != len(sorted) {
		t.Fatalf("%d keys, want %d", tr.len(), len(sorted))
	}
	same := func(got *item, key string) bool {
		want, there := model[key]
		return (got != nil) == there && (!there || *got == want)
	}
	for range 20 {
		key := fmt.Sprintf("%06d", rng.IntN(5000))[:3+rng.IntN(4)]
		if len(sorted) > 0 && rng.IntN(2) == 0 {
			key = sorted[rng.IntN(len(sorted))]
		}
		if got := tr.get(key); !same(got.it, key) {
			t.Fatalf("get %q: %v, want %v", key, got, model[key])
		}
		at, _ := slices.BinarySearch(sorted, key)
		if got := tr.rank(key); got != at {
			t.Fatalf("rank of %q is %d, want %d", key, got, at)
		}
		c := tr.seek(key)
		for i := 0; i < 50 && at < len(sorted); i, at = i+1, at+1 {
			if !c.more() || c.entry().key != sorted[at] || !same(c.entry().it, sorted[at]) {
				t.Fatalf("seek %q does not come to %q", key, sorted[at])
			}
			c.next()
		}
		if at == len(sorted) && c.more() {
			t.Fatalf("seek %q ends with %q", key, c.entry().key)
		}
	}
	n := 0
	for c := tr.seek(""); c.more(); c.next() {
		if n == len(sorted) || c.entry().key != sorted[n] || !same(c.entry().it, sorted[n]) {
			t.Fatalf("key %d is %q", n, c.entry().key)
		}
		n++
	}
	if n != len(sorted) {
		t.Fatalf("%d keys in order, want %d", n, len(sorted))
	}
}

// wellFormed returns the height of a subtree with keys from one up to another, after looking at its names, counts and sizes.
func wellFormed(t *testing.T, n *node, from, to string) int {
	t.Helper()
	count, height := len(n.items), 0
	if n.names.len() > maxEntries || n.names.len() == 0 {
		t.Fatalf("node with %d names", n.names.len())
	}
	if n.leaf() && len(n.items) != n.names.len() || !n.leaf() && (len(n.children) != n.names.len()+1 || n.items != nil) {
		t.Fatalf("%d names, %d items, %d children", n.names.len(), len(n.items), len(n.children))
	}
	for i := range n.names.len() {
		if name := n.names.at(i); name < from || name >= to || i > 0 && name <= n.names.at(i-1) {
			t.Fatalf("name %q in a node from %q to %q", name, from, to)
		}
	}
	for i, c := range n.children {
		first, last := from, to
		if i > 0 {
			first = n.names.at(i - 1)
		}
		if i < n.names.len() {
			last = n.names.at(i)
		}
		count += c.count
		if c.shape > n.shape {
			t.Fatalf("shape revision %d below a node with %d", c.shape, n.shape)
		}
		if c.changed > n.changed {
			t.Fatalf("change at revision %d below a node with %d", c.changed, n.changed)
		}
		h := wellFormed(t, c, first, last)
		if i > 0 && h != height {
			t.Fatalf("children %d and %d high", height, h)
		}
		height = h
	}
	for i := range n.items {
		if changed := n.item(i).newest.main; changed > n.changed {
			t.Fatalf("change at revision %d in a leaf with %d", changed, n.changed)
		}
		if shape := n.item(i).shape(); shape > n.shape {
			t.Fatalf("shape revision %d in a leaf with %d", shape, n.shape)
		}
	}
	if n.count != count {
		t.Fatalf("count %d, want %d", n.count, count)
	}
	return height + 1
}

// TestTreeInOrder has keys come in order, as they mostly do: the nodes must be nearly full.
func TestTreeInOrder(t *testing.T) {
	const keys = 10_000
	var tr tree
	for i := range keys {
		tr.put(fmt.Sprintf("%06d", i), func(*item) item { return item{} })
		if i%7 == 0 {
			tr.copy()
		}
	}
	room := 0
	var visit func(n *node)
	visit = func(n *node) {
		room += cap(n.items)
		for _, c := range n.children {
			visit(c)
		}
	}
	visit(tr.root)
	if most := keys * 11 / 10; room > most {
		t.Errorf("room for %d entries, want at most %d for %d keys", room, most, keys)
	}
}

// TestTreeInOrderByPrefix has keys come in order below each of several prefixes: leaves must be well over half full.
func TestTreeInOrderByPrefix(t *testing.T) {
	const keys = 20_000
	var tr tree
	for i := range keys {
		tr.put(fmt.Sprintf("%02d/%06d", i%20, i), func(*item) item { return item{} })
	}
	leaves := map[*node]bool{}
	for c := tr.seek(""); c.more(); c.next() {
		leaves[c.path[len(c.path)-1].n] = true
	}
	if each := keys / len(leaves); each < maxEntries*3/4 {
		t.Errorf("a leaf has %d keys of %d", each, maxEntries)
	}
}

// A row of the index costs its place there and nothing else: what every put allocates besides, millions would hold.
func TestRowsAllocateNothing(t *testing.T) {
	var w row
	rev, size := Revision{Main: 1 << 40, Sub: 1 << 20}, 1<<20
	if n := testing.AllocsPerRun(100, func() { w = newRow(rev, size, false) }); n != 0 || w.revision() != rev {
		t.Errorf("%v allocations for row %v", n, w)
	}
}

// TestKeysInMemory: a key takes its length and at most 80 bytes, and gives the garbage collector nothing to look at by itself.
func TestKeysInMemory(t *testing.T) {
	const keys = 200_000
	for _, order := range []string{"in order", "in any order"} {
		at := rand.New(rand.NewPCG(1, 2)).Perm(keys)
		key := func(i int) string { return fmt.Sprintf("/registry/pods/ns-%03d/pod-%09d", i%100, i) }
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		var x index
		for i := range keys {
			if order == "in any order" {
				i = at[i]
			}
			x.put(key(i), func(*item) item { return item{} })
			if i%60 == 0 {
				x.copy()
			}
		}
		for n, i := range at[:keys/4] { // overwritten keys leave amendments
			x.put(key(i), func(*item) item { return item{} })
			if n%60 == 0 {
				x.copy()
			}
		}
		runtime.GC()
		runtime.ReadMemStats(&after)
		runtime.KeepAlive(at)
		bytes := float64(after.HeapAlloc-before.HeapAlloc)/keys - float64(len(key(0)))
		objects := float64(after.HeapObjects-before.HeapObjects) / keys
		t.Logf("keys %s take %.0f bytes beside their own, and %.2f objects", order, bytes, objects)
		if bytes > 80 || objects > 0.3 {
			t.Errorf("too much for keys %s", order)
		}
		runtime.KeepAlive(&x)
	}
}
