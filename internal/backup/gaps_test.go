package backup

import (
	"testing"
	"time"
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
