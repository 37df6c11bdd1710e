package watch

// Reset ends all streams, because the hub's views have shown a history that is not the cluster's. The next view may have any revision, and
// no stream may be opened before it.
//
// Each watcher is canceled as compacted. That is the one error after which etcd's clients read the keys again: after a broken stream they
// resume behind the wrong events. The reported revision is the start of the history, so a client that resumes there skips no event.
//
// Unlike the hub's other methods, Reset visits all streams in one step.
func (h *Hub) Reset() {
	for _, s := range h.streams {
		*s = Stream{
			hub: h, give: s.give, replies: s.replies, busy: s.busy, closed: true,
			ending: &ending{watchers: s.all, compacted: max(1, h.newest.CompactRevision())},
		}
		if !s.busy {
			s.giveCancellations()
		}
	}
	*h = Hub{ranges: newRanges(), interval: h.interval, after: h.after, step: h.step, yielded: h.yielded}
}

// ending is what a stream has yet to tell its client after a Reset.
type ending struct {
	watchers  []*watcher
	compacted int64
}

// giveCancellations hands out the remaining replies, and the cancellations of as many watchers as one Work serves.
func (s *Stream) giveCancellations() {
	e := s.ending
	count := min(len(e.watchers), s.hub.workWatchers())
	w := &Work{Replies: s.replies, Last: count == len(e.watchers), revision: e.compacted}
	for _, canceled := range e.watchers[:count] {
		w.cancellations = append(w.cancellations, Response{ID: canceled.id, Compacted: e.compacted, Revision: e.compacted})
	}
	s.replies, e.watchers = nil, e.watchers[count:]
	if w.Last {
		s.ending = nil
	}
	s.give(w)
}
