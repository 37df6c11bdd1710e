package backup

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/storage/chain"
)

func TestGaps(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		for _, pause := range []time.Duration{0, 300 * time.Millisecond, 7 * time.Second, time.Minute, 0} {
			f.Put("live", "1", 0)
			time.Sleep(pause)
		}
		time.Sleep(time.Second)
		f.run.end(t)
		f.start()
		if gaps := f.chain().Journal.Gaps(); len(gaps) != 0 {
			t.Fatalf("nothing was written while the backup was away: %+v", gaps)
		}

		f.run.end(t)
		stopped := time.Now().Truncate(time.Millisecond)
		f.Put("stopped", "1", 0)
		f.Put("stopped", "2", 0)
		time.Sleep(100 * time.Millisecond)
		f.start()

		f.Stop(true)
		f.Put("disconnected", "1", 0)
		time.Sleep(time.Minute)
		f.Stop(false)
		time.Sleep(settled)

		j := f.chain().Journal
		gaps := j.Gaps()
		if len(gaps) != 2 || gaps[0].First != 8 || gaps[0].Last != 9 || !gaps[0].From.Equal(stopped) || gaps[1].First != 10 ||
			gaps[1].Last != 10 || gaps[1].To.Sub(gaps[1].From) < time.Minute || gaps[0].Unrecorded {
			t.Fatalf("%+v", gaps)
		}
		if before, after := j.WrittenBy(gaps[1].To.Add(-time.Second)), j.WrittenBy(gaps[1].To); before != 9 || after != 10 {
			t.Errorf("revisions %d and %d around the end of the gap", before, after)
		}
	})
}

func clockSteps(s State) []chain.Gap {
	return slices.DeleteFunc(slices.Clone(s.Gaps()), func(g chain.Gap) bool { return !g.ClockStep })
}

func TestClockStepIsAGap(t *testing.T) {
	for _, restart := range []bool{false, true} {
		everywhere(t, func(a *backupTest) {
			var ahead atomic.Int64
			config := Config{now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }}
			p := a.start(config)
			a.expectAll()
			ahead.Store(int64(time.Minute))
			time.Sleep(2 * pollInterval)
			a.write(1)
			if restart {
				p.end(a.T)
			}
			ahead.Store(0)
			corrected := time.Now()
			if restart {
				a.start(config)
			}
			a.write(20)
			s := a.expectAll()
			views := []State{s}
			if s.Archived { // without the key, only the manifest can be read
				views = append(views, State{Head: s.Head, Journal: new(chain.Journal)})
			}
			for _, view := range views {
				steps := clockSteps(view)
				if len(steps) != 1 || steps[0].From.After(corrected) || steps[0].To.Before(corrected.Add(time.Minute)) {
					a.Errorf("restart %t: the clock was set back by a minute to %v, and the steps are %+v", restart, corrected, steps)
				}
			}
		})
	}
}

func TestTakeoverIsNoClockStep(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		first := a.start(Config{})
		a.expectAll()
		a.start(Config{})
		a.write(40)
		first.kill()
		a.write(40)
		if steps := clockSteps(a.expectAll()); len(steps) > 0 {
			a.Errorf("%+v", steps)
		}
	})
}
