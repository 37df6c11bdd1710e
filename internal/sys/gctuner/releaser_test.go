package gctuner

import (
	"testing"
	"time"
)

// A small heap is released once after a burst, and never under a steady load.
func TestSmallHeapIsReleasedOnlyAfterABurst(t *testing.T) {
	const live, held = 12 << 20, 28 << 20
	var r releaser
	now, allocated := time.Unix(0, 0), uint64(0)
	releases := func(growth uint64) (count int) {
		for range 100 {
			now, allocated = now.Add(restInterval), allocated+growth
			if r.due(now, allocated, live, held) {
				count++
			}
		}
		return count
	}
	if steady, during, after := releases(restBytes/2), releases(burstBytes), releases(restBytes/2); steady != 0 || during != 0 || after != 1 {
		t.Errorf("%d releases under a steady load, %d during a burst, and %d after it", steady, during, after)
	}
}

// A member allocates little while its disk stalls, and needs its memory for the backlog right afterwards.
func TestStallIsNotRest(t *testing.T) {
	const live, held = 100 << 20, 300 << 20
	const stall = 4 * time.Second
	var r releaser
	now, allocated := time.Unix(0, 0), uint64(0)
	released := func(period time.Duration, growth uint64) (due bool) {
		for range period / restInterval {
			now, allocated = now.Add(restInterval), allocated+growth
			due = r.due(now, allocated, live, held) || due
		}
		return due
	}
	for i := range 5 {
		if released(restInterval, restBytes) || released(stall, 0) {
			t.Fatalf("memory was released during stall %d, which lasted %v", i+1, stall)
		}
	}
	if !released(time.Second, 0) {
		t.Errorf("memory was not released after %v of rest", stall+time.Second)
	}
}

// The runtime often returns some memory early in a rest. The remainder is released too, although it alone would not be worth a collection.
func TestReleaseAfterTheRuntimeReturnedAPart(t *testing.T) {
	const live, allocated = 100 << 20, burstBytes
	var r releaser
	now, releases := time.Unix(0, 0), 0
	for i := range 100 {
		held := uint64(140 << 20)
		if i < 3 {
			held = 200 << 20
		}
		if now = now.Add(restInterval); r.due(now, allocated, live, held) {
			releases++
		}
	}
	if releases != 1 {
		t.Errorf("%d releases, want 1", releases)
	}
}
