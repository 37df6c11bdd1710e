package vitals

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestEventsAreCountedWithinTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Recorder
		for _, epoch := range []uint64{7, 7, 8, 8, 9} { // a peer connects several times in each run
			r.PeerConnected(2, epoch)
			r.Elected()
			time.Sleep(time.Second)
		}
		if v := r.Vitals(); v.ElectionsWon != 5 || v.Restarts[2] != 2 {
			t.Errorf("want 5 elections and 2 restarts: %v", v)
		}
		time.Sleep(EventWindow)
		if v := r.Vitals(); v.ElectionsWon != 0 || len(v.Restarts) != 0 {
			t.Errorf("old events are counted: %v", v)
		}
	})
}

func TestInterruptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Recorder
		const roundTrip = 1500 * time.Millisecond
		pings := func(outages ...time.Duration) {
			for _, outage := range outages {
				time.Sleep(time.Second + roundTrip + outage)
				r.RoundTrip(2, roundTrip)
			}
		}
		expect := func(what string, want int64) {
			t.Helper()
			if got := r.Vitals().GetInterruptions()[2]; got != want {
				t.Errorf("%s: %d interruptions, want %d", what, got, want)
			}
		}
		r.PeerConnected(2, 1)
		pings(0, 0, 0)
		expect("a slow link", 0)
		pings(3*time.Second, 0, time.Second)
		r.PeerConnected(2, 1)
		expect("two outages", 2)
		r.PeerConnected(2, 2)
		pings(5 * time.Second)
		expect("a restart", 0)
		pings(5 * time.Second)
		expect("an outage after the restart", 1)
		time.Sleep(InterruptionWindow + time.Second)
		expect("later", 0)
	})
}

func TestElectionsOutliveTheirWinners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := new(Recorder)
		for range 5 {
			leader.Elected()
			time.Sleep(time.Minute)
			restarted := new(Recorder)
			restarted.MergeElections(leader.Elections(), time.Millisecond)
			restarted.MergeElections(leader.Elections(), time.Millisecond)
			leader = restarted
		}
		for _, want := range []int{5, 3, 0} {
			if got := leader.Elections(); len(got) != want {
				t.Errorf("got %v, want %d elections", got, want)
			}
			time.Sleep(390 * time.Second)
		}
	})
}
