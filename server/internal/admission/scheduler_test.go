package admission

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

// busyMember returns a scheduler of a member that applies writes all the time.
func busyMember(processors, maxReads int) *Scheduler {
	applied := uint64(0)
	return NewScheduler(Config{Processors: processors, MaxReads: maxReads, Applied: func() uint64 { applied++; return applied }})
}

func idleMember(processors int) *Scheduler {
	return NewScheduler(Config{Processors: processors, MaxReads: 100, Applied: func() uint64 { return 0 }})
}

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

func TestConcurrencyLimitAppliesOnlyBesideOtherWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := idleMember(16)
		s.NoteSmallRequest()
		var first *attempt
		for i := range 20 {
			if a := start(t.Context(), s, "client", 1); i == 0 {
				first = a
			}
		}
		wantReads(t, s, 2, 18)
		<-time.After(quietAfter)
		first.read.End()
		wantReads(t, s, 16, 3)
	})
}

func TestCheapReadPassesExpensiveOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := busyMember(2, 100)
		running, queued := start(t.Context(), s, "a", 1000), start(t.Context(), s, "b", 1000)
		cheap := start(t.Context(), s, "c", 10)
		resumed := make(chan error, 1)
		go func() { resumed <- running.read.Pause(1) }()
		if cheap.waits() || len(resumed) > 0 {
			t.Fatal("the expensive read kept its slot at a pause")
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

func TestCPUShare(t *testing.T) {
	const slices, slice = 1000, time.Millisecond
	for name, tc := range map[string]struct {
		scheduler *Scheduler
		perRead   int // slices
		want      time.Duration
	}{
		"idle member":      {idleMember(2), slices, slices * slice},
		"four processors":  {busyMember(4, 100), slices, 2 * slices * slice},
		"many short ones":  {busyMember(4, 100), 2, 2 * slices * slice},
		"eight processors": {busyMember(8, 100), slices, slices * slice},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			for range slices / tc.perRead {
				r, err := tc.scheduler.Start(t.Context(), "client", 1)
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
			if took := time.Since(began); (took - tc.want).Abs() > tc.want/20 {
				t.Errorf("%s: one second of work took %v, want %v", name, took, tc.want)
			}
		})
	}
}

func TestCPUShareFollowsContention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := busyMember(1, 100)
		r, err := s.Start(t.Context(), "client", 1)
		if err != nil {
			t.Fatal(err)
		}
		defer r.End()
		const slices, slice = 500, time.Millisecond
		run := func() (share float64) {
			began := time.Now()
			for range slices {
				<-time.After(slice) // the work, on the bubble's clock
				if err := r.Pause(1); err != nil {
					t.Fatal(err)
				}
			}
			return float64(slices*slice) / float64(time.Since(began))
		}
		for _, phase := range []struct {
			name string
			late time.Duration
			want float64
		}{
			{"saturated machine", 5 * time.Millisecond, minShare},
			{"recovered machine with imprecise timers", time.Millisecond, maxShare},
		} {
			s.sleep = func(d time.Duration) { <-time.After(d + phase.late) }
			run() // the share settles
			if got := run(); math.Abs(got-phase.want) > phase.want/20 {
				t.Errorf("%s: reads got %.4f of the CPU, want %.4f", phase.name, got, phase.want)
			}
		}
	})
}

func TestHeaviestClientIsRejectedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := busyMember(2, 4)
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
		s := busyMember(2, 100)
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
