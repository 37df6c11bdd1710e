package backup

import (
	"context"
	"time"
)

const (
	// spareWait is how long the newest mark must stay unchanged before a run takes over.
	spareWait = 3 * markInterval
	// staleAge is the age of a mark that need not be watched. If a wrong clock starts two runs, one of them becomes the spare later.
	staleAge = 10 * time.Minute
)

// spare keeps a run waiting while another run writes the backup.
type spare struct {
	*Config
	idle Head // the chain that was last found to have no writer
}

// wait returns the newest complete chain of newest's cluster once no run writes to it.
func (s *spare) wait(ctx context.Context, newest Head) (_ Head, ok bool, err error) {
	defer s.Stats.Spare.Store(false)
	if !s.isIdle(newest) {
		s.Report("Watching %s for %v, in case another run is writing it", newest.Name, spareWait)
	}
	for changed := time.Now(); !s.isIdle(newest) && time.Since(changed) < spareWait; {
		if err := sleep(ctx, markInterval); err != nil {
			return newest, false, err
		}
		before := newest
		if newest, ok, err = s.To.newest(ctx, before.ClusterID, Head.hasMark); !ok {
			return newest, false, err
		}
		if !sameMark(before, newest) {
			changed = time.Now()
			s.Stats.noteMark(*newest.Mark)
			if !s.Stats.Spare.Swap(true) {
				s.Report("Another run is writing %s. This run waits as a spare, and takes over if that one stops", newest.Name)
			}
		}
	}
	s.idle = newest
	return newest, true, nil
}

func (s *spare) isIdle(h Head) bool {
	return h.Manifest != nil && h.Manifest.Stopped || s.now().Sub(h.Mark.Time) > staleAge || sameMark(s.idle, h)
}

func sameMark(a, b Head) bool { return a.Name == b.Name && a.Mark.Time.Equal(b.Mark.Time) }
