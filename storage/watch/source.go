package watch

import "github.com/quorumkv/quorumkv/storage/mvcc"

// pauseBytes is how much history is read between two calls of a pause function.
const pauseBytes = 256 << 10

// source reads history from a view, and pauses at intervals.
type source struct {
	view  *mvcc.View
	pause func(bytes int) error // may be nil
	read  int                   // bytes since the last pause
}

// scan calls f in order with at least the events that the classes want, until f returns false.
func (s *source) scan(classes []*class, f func(*mvcc.Event) bool) error {
	ranges := make([]mvcc.RangeSince, len(classes))
	for i, k := range classes {
		ranges[i] = mvcc.RangeSince{Key: k.spec.Key, End: k.spec.End, Since: k.spec.Start}
	}
	var paused error
	err := s.view.ScanRanges(ranges, func(e *mvcc.Event) bool {
		if paused = s.pauseIfDue(); paused != nil {
			return false
		}
		if s.read += rowBytes + len(e.KV.Key); !s.view.Recent(e.Rev.Main) {
			s.read += len(e.KV.Value)
		}
		return f(e)
	})
	if err != nil {
		return err
	}
	return paused
}

// lookupBytes is what finding a row by its key costs, in terms of bytes read in sequence.
const lookupBytes = 512

// addPrevious reads the pair that an event replaced, if the class wants it.
func (s *source) addPrevious(k *class, e *Event) (err error) {
	if !k.wantsPrevious(&e.Event) {
		return nil
	}
	if err := s.pauseIfDue(); err != nil {
		return err
	}
	e.Prev, err = s.view.Before(e.KV.Key, e.Rev.Main)
	s.read += lookupBytes + len(e.Prev.GetValue())
	return err
}

func (s *source) pauseIfDue() error {
	if s.read < pauseBytes || s.pause == nil {
		return nil
	}
	read := s.read
	s.read = 0
	return s.pause(read)
}
