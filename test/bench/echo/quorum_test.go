package main

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// A bare cluster that answered before its syncs would show a bound that no store can reach.
func TestCallWaitsForAMajorityOfALaterRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var jobs []func()
		var finish [3]chan struct{}
		for i := range finish {
			finish[i] = make(chan struct{})
			jobs = append(jobs, func() { <-finish[i] })
		}
		r := newRounds(t.Context(), majority(t.Context(), jobs))
		var answered atomic.Int32
		call := func() {
			go func() { r.await(); answered.Add(1) }()
			synctest.Wait()
		}
		call()
		call() // while the first round runs
		for i, step := range []struct {
			job  int
			want int32
		}{{0, 0}, {1, 1}, {2, 1}, {0, 1}, {2, 2}, {1, 2}} {
			finish[step.job] <- struct{}{}
			synctest.Wait()
			if got := answered.Load(); got != step.want {
				t.Errorf("step %d: %d calls are answered, want %d", i, got, step.want)
			}
		}
	})
}
