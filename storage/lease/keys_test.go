package lease

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
)

// Locks and service registrations have one key per lease, and a cluster can have millions of them.
func TestLeaseWithOneKeyIsSmall(t *testing.T) {
	const leases, limit = 10_000, 200
	s := NewSet()
	for id := range int64(leases) {
		s.Grant(Lease{ID: id + 1, TTL: 60})
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for id := range int64(leases) {
		s.Attach(id+1, "key")
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / leases; each > limit {
		t.Errorf("the first key of a lease allocates %d bytes, want at most %d", each, limit)
	}
}

// A lease grows past maxListedKeys and shrinks again. Every view keeps the keys that it was taken with.
func TestViewsOfGrowingAndShrinkingLease(t *testing.T) {
	const id, count, stride = 1, 101, 37 // the stride visits each of the keys once, out of order
	s := NewSet()
	s.Grant(Lease{ID: id, TTL: 60})
	var model []string
	var views []*View
	var wants [][]string
	for step := range 2 * count {
		key := fmt.Sprint("key-", step*stride%count)
		for range 2 { // the repeat changes nothing
			if step < count {
				s.Attach(id, key)
			} else {
				s.Detach(id, key)
			}
		}
		if i, found := slices.BinarySearch(model, key); found {
			model = slices.Delete(model, i, i+1)
		} else {
			model = slices.Insert(model, i, key)
		}
		views, wants = append(views, s.View()), append(wants, slices.Clone(model))
	}
	for step, view := range views {
		keys, _ := view.Held(id)
		want := wants[step]
		if got := slices.Collect(keys.All()); !slices.Equal(got, want) {
			t.Fatalf("step %d: the keys are %q, want %q", step, got, want)
		}
		var size int64
		for i, key := range want {
			size += int64(len(key))
			if got := keys.At(i); got != key {
				t.Fatalf("step %d: key %d is %q, want %q", step, i, got, key)
			}
		}
		if n, bytes := view.Attached(); keys.Len() != len(want) || keys.Bytes() != size || n != len(want) || bytes != size {
			t.Fatalf("step %d: the lease has %d keys of %d bytes, and the view %d of %d, want %d of %d", step, keys.Len(), keys.Bytes(), n, bytes, len(want), size)
		}
	}
}
