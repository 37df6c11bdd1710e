package timing

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestPhasesAddUpToTheDuration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timer := Start(t.Context())
		timer.KeepIntervals()
		at := func(seconds time.Duration) time.Time { return timer.Started().Add(seconds * time.Second) }
		time.Sleep(10 * time.Second)
		timer.Lap(Queue, at(1))
		timer.Lap(WAL, at(-5)) // a stage that was over before the request began
		timer.Lap(Quorum, at(2))
		timer.Lap(Quorum, at(4))
		timer.Enter(Apply)
		timer.Waited(Queue, at(7))
		time.Sleep(time.Second)
		timer.Stop()

		want := Phases{Queue: 4 * time.Second, Quorum: 3 * time.Second, Apply: 4 * time.Second}
		if timer.Phases() != want || timer.Elapsed() != 11*time.Second {
			t.Errorf("phases are %v of %v, want %v of 11s", timer.Phases(), timer.Elapsed(), want)
		}
		intervals := []Interval{{Queue, at(0), at(1)}, {Quorum, at(1), at(4)}, {Apply, at(4), at(7)}, {Queue, at(7), at(10)}, {Apply, at(10), at(11)}}
		if !slices.Equal(timer.Intervals(), intervals) {
			t.Errorf("intervals are %v, want %v", timer.Intervals(), intervals)
		}
	})
}

func TestIntervalsAreBounded(t *testing.T) {
	timer := Start(t.Context())
	timer.KeepIntervals()
	for i := range 1000 {
		timer.Lap(Phase(i%2), timer.Started().Add(time.Duration(i+1)))
	}
	if got, want := timer.Phases(), (Phases{500, 500}); got != want || len(timer.Intervals()) != maxIntervals {
		t.Errorf("phases are %v in %d intervals, want %v in %d", got, len(timer.Intervals()), want, maxIntervals)
	}
}

func TestTimerIsFoundInDerivedContexts(t *testing.T) {
	type key struct{}
	timer := Start(context.WithValue(t.Context(), key{}, "outer"))
	derived, cancel := context.WithCancel(timer)
	defer cancel()
	if Of(derived) != timer || derived.Value(key{}) != "outer" || Of(t.Context()) != nil {
		t.Errorf("found the timer %p and the value %v, want %p and outer", Of(derived), derived.Value(key{}), timer)
	}
}
