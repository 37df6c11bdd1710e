package watch

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestReset resets a hub at a random moment. Every watcher must be canceled, and the hub must then serve an unrelated store.
func TestReset(t *testing.T) {
	for seed := range testkit.Seeds(t, 20) {
		rng := rand.New(rand.NewPCG(seed, 2))
		w := newWorld(t, rng)
		w.hub.step = []budget{1, 5, stepOperations}[rng.IntN(3)]
		for range 300 {
			w.step()
		}
		w.suspended = false
		w.hub.Reset()
		for _, c := range w.clients {
			c.stream.Create(0, Spec{Key: "late"})
			c.stream.Refuse(ErrEmptyRange)
			c.stream.Cancel(1)
			c.stream.AskProgress()
			c.expectCancellations(max(1, w.store.CompactRevision()))
		}
		if w.pass(time.Second); len(w.timers) > 0 || w.hub.Watchers() > 0 {
			t.Fatalf("%d timers and %d watchers are left", len(w.timers), w.hub.Watchers())
		}

		other := newWorld(t, rng)
		w.db, w.store, w.history, w.clients = other.db, other.store, nil, nil
		w.advance()
		for range 300 {
			w.step()
		}
		w.settle()
	}
}

// expectCancellations carries out the work of a stream up to the last one.
func (c *client) expectCancellations(compacted int64) {
	t := c.w.t
	if c.work != nil && c.work.View != nil { // given before the reset
		c.carryOut()
	}
	for last := false; !last; {
		work := c.work
		if work == nil {
			t.Fatal("the stream did not get its last work")
		}
		c.work, last = nil, work.Last
		for _, r := range work.Replies {
			if c.open[r.ID] = nil; r.Canceled {
				delete(c.open, r.ID)
			}
		}
		responses, err := Collect(work, 1)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range responses {
			if r.Compacted != compacted {
				t.Fatalf("got %+v, want a cancellation with compact revision %d", r, compacted)
			}
			delete(c.open, r.ID)
		}
		c.stream.Done(work)
	}
	if len(c.open) > 0 || c.work != nil {
		t.Fatalf("after the last work, %d watchers are open, and the stream has the work %v", len(c.open), c.work)
	}
}
