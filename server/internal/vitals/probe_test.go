package vitals

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := make(chan error, 1)
		var probes Probes[int]
		tests := map[int]Test{1: {Run: func() error { return <-results }}}
		expect := func(what string, after, want time.Duration) {
			t.Helper()
			time.Sleep(after)
			if got := probes.Pending(tests); got[1].For != want {
				t.Errorf("%s: got %v, want %v", what, got, want)
			}
		}
		results <- nil
		expect("a success", 0, 0)
		expect("no second attempt", probeInterval/2, 0)
		expect("an old success", time.Hour, probeWait)
		expect("a hung attempt", time.Minute, time.Minute+2*probeWait)
		results <- syscall.EROFS
		expect("a failure", time.Second, time.Minute+time.Second+3*probeWait)
		results <- syscall.EROFS
		expect("an old failure", time.Hour, probeWait)
		results <- nil
		expect("a slow attempt after a recent success", probeInterval, 0)
		results <- nil
	})
}

// A test that takes longer than a success counts must be neither overdue nor pending between its successes.
func TestProbeOfASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const dial = probeValidity + time.Second
		var probes Probes[int]
		tests := map[int]Test{1: {Expected: dial, Run: func() error {
			time.Sleep(dial)
			return nil
		}}}
		for start := time.Now(); time.Since(start) < time.Minute; time.Sleep(time.Second) {
			if p, pending := probes.Pending(tests)[1]; p.For > 0 || pending && time.Since(start) > dial {
				t.Errorf("after %v, the test has been pending for %v", time.Since(start), p.For)
			}
		}
		time.Sleep(dial)
	})
}
