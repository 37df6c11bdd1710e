package apply

import (
	"fmt"
	"testing"

	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/lease"
)

func leaseWithKeys(count int) lease.Keys {
	s := lease.NewSet()
	s.Grant(lease.Lease{ID: 1, TTL: 1})
	for i := range count {
		s.Attach(1, fmt.Sprintf("k%06d", i))
	}
	keys, _ := s.Held(1)
	return keys
}

// allBut permits every range that does not contain one key, and counts the checks.
func allBut(forbidden string, checks *int) func(auth.Range) bool {
	return func(r auth.Range) bool {
		*checks++
		return string(r.Key) != forbidden && (forbidden < string(r.Key) || forbidden >= string(r.End))
	}
}

func TestCoversKeysFindsEveryForbiddenKey(t *testing.T) {
	for count := range 20 {
		keys := leaseWithKeys(count)
		for key := range keys.All() {
			if coversKeys(keys, 0, count, allBut(key, new(0))) {
				t.Errorf("%d keys: permitted although %s is forbidden", count, key)
			}
			if !coversKeys(keys, 0, count, allBut(key+"\x00", new(0))) {
				t.Errorf("%d keys: refused for a gap in the permissions after %s", count, key)
			}
		}
	}
}

func TestCoversKeysDoesNotVisitEveryKey(t *testing.T) {
	keys := leaseWithKeys(1 << 14)
	for forbidden, most := range map[string]int{"z": 1, "k001234": 2*14 + 1, "k001234/gap": 2*14 + 1} {
		checks := 0
		if coversKeys(keys, 0, keys.Len(), allBut(forbidden, &checks)); checks > most {
			t.Errorf("without a permission for %s: %d checks, want at most %d", forbidden, checks, most)
		}
	}
}
