package admission

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func oneSlot(maxReads int) *Scheduler { return NewScheduler(Config{Slots: 1, MaxReads: maxReads}) }

// attempt is a call of Start, which may still be waiting.
type attempt struct {
	read *Read
	err  error
	done chan struct{}
}

func start(ctx context.Context, s *Scheduler, client string, cost int64) *attempt {
	a := &attempt{done: make(chan struct{})}
	go func() {
		defer close(a.done)
		a.read, a.err = s.Start(ctx, client, cost)
	}()
	synctest.Wait()
	return a
}

func (a *attempt) waits() bool {
	synctest.Wait()
	select {
	case <-a.done:
		return false
	default:
		return true
	}
}

func wantReads(t *testing.T, s *Scheduler, running, waiting int) {
	t.Helper()
	synctest.Wait()
	if r, w := s.Reads(); r != running || w != waiting {
		t.Fatalf("%d reads run and %d wait, want %d and %d", r, w, running, waiting)
	}
}

func TestConcurrencyLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewScheduler(Config{Slots: 15, MaxReads: 100})
		first := start(t.Context(), s, "client", 1)
		for range 19 {
			start(t.Context(), s, "client", 1)
		}
		wantReads(t, s, 15, 5)
		first.read.End()
		wantReads(t, s, 15, 4)
	})
}

func TestCheapReadPassesExpensiveOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := oneSlot(100)
		running, queued := start(t.Context(), s, "a", 1000), start(t.Context(), s, "b", 1000)
		cheap := start(t.Context(), s, "c", 10)
		resumed := make(chan error, 1)
		go func() { resumed <- running.read.Pause(1) }()
		if cheap.waits() || len(resumed) > 0 {
			t.Fatal("the expensive read kept its slot at a pause")
		}
		if !cheap.read.Preempts() {
			t.Error("the cheap read does not know that it has interrupted another")
		}
		cheap.read.End()
		if err := <-resumed; err != nil || !queued.waits() {
			t.Fatalf("the interrupted read did not continue first: %v", err)
		}
		running.read.End()
		if queued.waits() {
			t.Fatal("the last read did not get the free slot")
		}
	})
}

// The pauses apply to the slot, so a series of short reads gets no more time than one long read.
func TestReadsPause(t *testing.T) {
	const slices, slice = 1000, time.Millisecond
	for name, tc := range map[string]struct {
		factor  time.Duration // of a pause to its slice
		perRead int           // slices
	}{
		"no pressure":     {0, slices},
		"one long read":   {3, slices},
		"many short ones": {3, 2},
		"single slices":   {3, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := NewScheduler(Config{Slots: 1, MaxReads: 100, Pause: func(worked time.Duration) time.Duration { return tc.factor * worked }})
			began := time.Now()
			for range slices / tc.perRead {
				r, err := s.Start(t.Context(), "client", 1)
				for i := 0; err == nil && i < tc.perRead; i++ {
					<-time.After(slice) // the work, on the bubble's clock
					if i < tc.perRead-1 {
						err = r.Pause(1)
					}
				}
				if err != nil {
					t.Fatal(err)
				}
				r.End()
			}
			// The last read responds without waiting for its pause.
			if took, want := time.Since(began), (slices*(1+tc.factor)-tc.factor)*slice; took != want {
				t.Errorf("%s: one second of work took %v, want %v", name, took, want)
			}
		})
	}
}

func TestShortReadsDoNotStarveALongOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := oneSlot(100)
		running, long := start(t.Context(), s, "first", 10), start(t.Context(), s, "long", 100)
		for i := 0; long.waits(); i++ {
			if i == 100 {
				t.Fatal("the long read still waits after 100 reads of a tenth of its cost")
			}
			next := start(t.Context(), s, fmt.Sprint("client", i), 10)
			running.read.End()
			synctest.Wait()
			running = next
		}
		long.read.End()
	})
}

func TestCancellationEndsAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewScheduler(Config{Slots: 1, MaxReads: 100, Pause: func(time.Duration) time.Duration { return time.Hour }})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r, began := start(ctx, s, "client", 1).read, time.Now()
		if err := r.Pause(1); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
			t.Fatalf("the pause ended after %v with %v", time.Since(began), err)
		}
		r.End()
		wantReads(t, s, 0, 0)
	})
}

func TestHeaviestClientIsRejectedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := oneSlot(4)
		var heavy []*attempt
		for range 5 {
			heavy = append(heavy, start(t.Context(), s, "heavy", 100))
		}
		light := start(t.Context(), s, "light", 100)
		for _, a := range heavy[3:] {
			if a.waits() || !errors.Is(a.err, ErrOverloaded) {
				t.Fatal("the newest reads of the heavy client were not rejected")
			}
		}
		heavy[0].read.End()
		if light.waits() || light.err != nil {
			t.Fatal("the light client does not run next")
		}
		wantReads(t, s, 1, 2)
	})
}

func TestCancelledReadsLeaveNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := oneSlot(100)
		ctx, cancel := context.WithCancel(t.Context())
		running, queued := start(ctx, s, "a", 1), start(ctx, s, "b", 1)
		cancel()
		if queued.waits() || !errors.Is(queued.err, context.Canceled) {
			t.Fatal("a cancelled read still waits")
		}
		if err := running.read.Pause(1); !errors.Is(err, context.Canceled) {
			t.Fatalf("a cancelled read continues: %v", err)
		}
		running.read.End()
		wantReads(t, s, 0, 0)
	})
}

func TestUnservedReadsLeaveNoDebt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := oneSlot(3)
		running := start(t.Context(), s, "other", 100)
		start(t.Context(), s, "other", 100)
		ctx, cancel := context.WithCancel(t.Context())
		start(ctx, s, "client", 1000)
		if shed := start(ctx, s, "client", 1000); shed.waits() {
			t.Fatal("the queue did not overflow")
		}
		cancel()
		synctest.Wait()
		page := start(t.Context(), s, "client", 10)
		if running.read.End(); page.waits() {
			t.Error("a cheap read waits because of reads that never ran")
		}
	})
}
