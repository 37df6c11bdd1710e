package lease

import "testing"

func TestHolds(t *testing.T) {
	var s Set
	s.Grant(Lease{ID: 1, TTL: 5})
	s.Grant(Lease{ID: 2, TTL: 5})
	s.Attach(1, "a")
	if !s.Holds(1, "a") {
		t.Error("lease 1 does not hold its key")
	}
	if s.Holds(1, "b") || s.Holds(2, "a") || s.Holds(3, "a") {
		t.Error("a lease holds a key that was not attached to it")
	}
}
