package watch

import "slices"

// notices is a stream's schedule of periodic progress notifications. It has a timer of its own, because the node's ticks would
// round the interval up.
type notices struct {
	watchers int    // that want notifications
	stop     func() // stops the timer, which runs while there are such watchers
	// round counts down the stream's watchers while a round is under way.
	round countdown
}

func (n *notices) add(s *Stream) {
	if n.watchers++; n.watchers == 1 {
		n.schedule(s)
	}
}

func (n *notices) remove() {
	if n.watchers--; n.watchers == 0 {
		n.stop()
		n.round = 0
	}
}

func (n *notices) schedule(s *Stream) {
	n.stop = s.hub.after(s.hub.interval(), func() {
		if s.closed {
			return
		}
		n.schedule(s)
		if n.round == 0 {
			n.round = countdown(len(s.all))
		}
		s.wake()
		s.hub.run()
	})
}

// take continues the round. It returns the watchers that have been given everything, and no event since the last round.
func (n *notices) take(s *Stream, b *budget) (ids []int64) {
	for range s.hub.workWatchers() {
		at, ok := n.round.next(len(s.all))
		if !ok {
			break
		}
		b.spend()
		w := s.all[at]
		if w.options.Has(Notify) && !w.spoke && w.state == idle {
			ids = append(ids, w.id)
		}
		w.spoke = false
	}
	slices.Reverse(ids) // oldest watcher first
	return ids
}
