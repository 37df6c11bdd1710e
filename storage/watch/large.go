package watch

import "github.com/quorumkv/quorumkv/storage/mvcc"

// Large is one revision whose events for some watchers exceed the limit of a batch. A revision is never split, so the caller
// reserves memory for all of it and then calls Read, or calls Cancel if it can never have that much. If the caller does neither,
// the watchers stay where they are and are due again. A Large holds a view, so it should not be kept for long.
type Large struct {
	Revision int64
	Events   int
	// Bytes is an upper bound of the encoded size of the events, previous values included.
	Bytes int

	source
	work  *Work
	class *class
}

func (l *Large) measure() error {
	return l.each(func(e *mvcc.Event) error {
		l.Events++
		l.Bytes += l.class.encodedBytes(l.view, e)
		return nil
	})
}

// Read calls f with each event, which is valid only during the call. It returns a response without Events for each watcher
// that is to get them. If the view has become stale it returns none, and the events passed to f must be discarded.
func (l *Large) Read(f func(*Event)) ([]Response, error) {
	var event Event
	err := l.each(func(e *mvcc.Event) error {
		event = Event{Event: *e}
		err := l.addPrevious(l.class, &event)
		if err == nil {
			f(&event)
		}
		return err
	})
	if err != nil {
		return nil, l.work.noteStale(err)
	}
	return l.class.deliver(l.work, l.Revision+1, true, nil), nil
}

// Cancel ends the watchers, and returns their ids.
func (l *Large) Cancel() (ids []int64) {
	for _, d := range l.class.members {
		d.canceled = true
		ids = append(ids, d.ID)
	}
	return ids
}

func (l *Large) each(f func(*mvcc.Event) error) error {
	var failed error
	err := l.scan([]*class{l.class}, func(e *mvcc.Event) bool {
		if e.Rev.Main == l.Revision && l.class.wants(e) {
			failed = f(e)
		}
		return failed == nil && e.Rev.Main <= l.Revision
	})
	if err != nil {
		return err
	}
	return failed
}
