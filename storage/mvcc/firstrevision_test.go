package mvcc

import "testing"

// A restored store starts at a revision without a change. That is its compact revision, and a watch may start there.
func TestEventsFromRaisedRevision(t *testing.T) {
	for _, writes := range []int{0, 1, 3} {
		for _, atMost := range []int{0, 1 << 20} {
			r := newRig(t)
			r.put("a", "1")
			r.store.Raise(1000)
			r.compact(1000)
			for range writes {
				r.put("b", "2")
			}
			r.flush()
			r.reopen()
			want := writes
			if atMost == 0 {
				want = min(writes, 1)
			}
			events, next, err := r.store.View().Events(1000, atMost)
			if err != nil || len(events) != want || next != int64(1001+want) {
				t.Errorf("%d writes, at most %d bytes: %d events, next %d, %v", writes, atMost, len(events), next, err)
			}
		}
	}
}

// Only the compact revision may lack rows.
func TestGapAboveCompactRevision(t *testing.T) {
	r := newRig(t)
	r.store.Raise(1000)
	r.compact(1000)
	r.store.Raise(1001)
	r.put("b", "2")
	r.flush()
	r.reopen()
	if events, _, err := r.store.View().Events(1000, 1<<20); err == nil {
		t.Errorf("revision 1001 has no row, and the read returned %d events", len(events))
	}
}
