package load

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// If no lease expires, the leases that the load abandons during the wait must not keep the drill running.
func TestLaterLeasesAreNotAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const began, earlier, last, later = 10 * time.Second, 0, 1, 2
		r := NewRecorder("", nil, 1, nil)
		for place, granted := range []time.Duration{earlier: time.Second, last: began, later: began + time.Second} {
			r.h.Leases = append(r.h.Leases, history.Lease{Granted: granted, TTL: 2 * time.Second})
			r.abandon(place)
		}
		time.Sleep(time.Minute)
		if got := slices.Sorted(maps.Keys(r.awaited([]int{last}, began))); !slices.Equal(got, []int{earlier, last}) {
			t.Errorf("the drill waits for the leases %v, want %d and %d", got, earlier, last)
		}
	})
}
