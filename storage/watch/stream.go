package watch

import (
	"github.com/quorumkv/quorumkv/internal/invariant"
)

// Stream is one client's connection with any number of watchers. It belongs to the loop.
type Stream struct {
	hub  *Hub
	give func(*Work)
	slot int

	byID    map[int64]*watcher
	all     []*watcher
	nextID  int64   // the next id that the stream picks itself
	replies []Reply // not given yet, oldest first
	due     queue
	out     []*watcher // those in the work under way, in its order
	future  int        // watchers in the hub's heap: no progress is reported below their start
	notices notices
	ending  *ending // set from a Reset until the last work
	// bytes is the memory that the watchers take; see LimitMemory for limit.
	bytes, limit int64

	busy     bool // work is under way
	woken    bool // in the hub's list
	parked   bool // in the hub's list
	stale    bool // parked because the matched view cannot be read
	closed   bool
	oldFirst bool // see Work
	resting  int  // rounds it rests from: no work that is only history

	// progress says that the client has asked how far the stream is, and progressAt at which revision it last did.
	progress   bool
	progressAt int64
}

// Create adds a watcher. With id 0 the stream picks one that is not in use. The reply is part of the stream's work, also
// when the watcher is refused.
func (s *Stream) Create(id int64, spec Spec) {
	h, keys := s.hub, keyRange{spec.Key, spec.End}
	err := spec.check()
	switch {
	case s.closed:
		return
	case err != nil:
	case id != 0 && s.byID[id] != nil:
		err = ErrDuplicateID
	case !s.fits(keys):
		err = ErrTooManyWatchers
	case id == 0:
		for s.byID[s.nextID] != nil {
			s.nextID++
		}
		id = s.nextID
		s.nextID++
	}
	if err != nil {
		s.Refuse(err)
		return
	}
	revision := h.newest.Revision()
	w := &watcher{
		id: id, stream: s, group: h.ranges.at(keys), start: spec.Start, resume: spec.Start, options: spec.Options,
		compacted: h.newest.CompactRevision(), replaying: spec.Start != 0 && spec.Start <= revision,
	}
	if w.start == 0 {
		w.start, w.resume, w.repeats = revision+1, revision, true
	}
	s.add(w)
	// A match under way may be past events of a new group, so the watcher must not become idle before that match ends.
	if matched := h.matched.Revision(); w.start <= matched || w.start == matched+1 && !h.match.active() {
		w.begin(matched)
	} else {
		w.makeFuture()
	}
	s.reply(Reply{ID: id, Created: true, Revision: revision})
}

// Refuse answers the wish for a watcher that there will not be.
func (s *Stream) Refuse(why error) {
	if s.closed {
		return
	}
	s.reply(Reply{ID: NoWatcher, Created: true, Canceled: true, Err: why, Revision: s.hub.newest.Revision()})
}

// PositionPages returns a function that returns the positions of the next watchers at each call, and nothing after the last. The loop may do
// other work between the calls: every watcher that exists throughout is on a page, some perhaps on two.
func (s *Stream) PositionPages() (next func() []Position) {
	left := len(s.all)
	return func() []Position {
		end := min(left, len(s.all))
		left = max(0, end-s.hub.workWatchers())
		page := make([]Position, end-left)
		for i, w := range s.all[left:end] {
			page[i] = w.position()
		}
		return page
	}
}

// Cancel ends a watcher. It reports whether there is one; only then there is a reply.
func (s *Stream) Cancel(id int64) bool {
	w := s.byID[id]
	if w != nil {
		s.Revoke(id, w.spec(), nil)
	}
	return w != nil
}

// Revoke ends a watcher with a reason, unless its ID now belongs to a watcher with another spec.
func (s *Stream) Revoke(id int64, spec Spec, why error) {
	if w := s.byID[id]; w != nil && w.spec() == spec {
		s.remove(w)
		s.reply(Reply{ID: id, Canceled: true, Err: why, Revision: s.hub.newest.Revision()})
	}
}

// Waiting is the number of replies that were not given yet.
func (s *Stream) Waiting() int { return len(s.replies) }

// AskProgress wants one notice for the whole stream, once all that is owed to its watchers has been given. Without a
// watcher there will be none, also when the last one goes before that.
func (s *Stream) AskProgress() {
	if len(s.all) > 0 {
		s.progress, s.progressAt = true, s.hub.newest.Revision()
		s.wake()
		s.hub.run()
	}
}

// Done takes back the work that was given last, with how far it got.
func (s *Stream) Done(w *Work) {
	if s.ending != nil {
		s.giveCancellations()
	}
	if s.closed {
		return
	}
	s.busy = false
	for i := range w.Due {
		s.took(s.out[i], &w.Due[i], w.revision)
	}
	for _, id := range w.Notices {
		if notified := s.byID[id]; notified != nil {
			notified.resume, notified.repeats = w.revision, true
		}
	}
	clear(s.out)
	s.out = s.out[:0]
	s.progress = s.progress || w.Progress && !w.complete && len(s.all) > 0
	s.oldFirst = s.oldFirst != w.advanced
	if w.stale && w.viewNumber == s.hub.matched.number {
		s.stale = true
		s.park()
	}
	s.wake()
	s.hub.run()
}

// took moves a watcher on after work on a view of some revision.
func (s *Stream) took(w *watcher, d *Due, revision int64) {
	if w.state == gone {
		return
	}
	if d.Next < w.next {
		invariant.Check(false, "watcher %d goes back from revision %d to %d", w.id, w.next, d.Next)
	}
	if d.lastEvent != 0 {
		w.spoke, w.resume, w.repeats = true, d.lastEvent+1, false
	}
	w.replaying = w.replaying && d.Next <= revision
	switch {
	case d.Compacted > 0 || d.canceled:
		s.remove(w)
	case d.Next <= revision || w.group.last >= d.Next:
		w.makeDue(d.Next)
	default:
		w.makeIdle()
	}
}

// Close ends the stream, and its watchers over the hub's next steps. Work under way need not be reported any more.
func (s *Stream) Close() {
	s.ending = nil
	if s.closed {
		return
	}
	h := s.hub
	s.closed, s.replies, s.out = true, nil, nil
	h.streams[len(h.streams)-1].slot = s.slot
	h.streams = swapRemove(h.streams, s.slot)
	h.closing.push(s)
	h.run()
}

func (s *Stream) add(w *watcher) {
	w.slot = int32(len(s.all))
	s.all = append(s.all, w)
	s.byID[w.id] = w
	s.count(w, 1)
	if w.options.Has(Notify) {
		s.notices.add(s)
	}
}

func (s *Stream) remove(w *watcher) {
	w.leave()
	s.all[len(s.all)-1].slot = w.slot
	s.all = swapRemove(s.all, int(w.slot))
	delete(s.byID, w.id)
	if s.count(w, -1); w.group.watchers == 0 {
		s.hub.ranges.remove(w.group)
	}
	if w.options.Has(Notify) {
		s.notices.remove()
	}
	s.progress = s.progress && len(s.all) > 0
}

// count adds a watcher to the totals (n is 1) or subtracts it (n is -1).
func (s *Stream) count(w *watcher, n int) {
	bytes := int64(n) * w.group.watcherBytes()
	s.bytes += bytes
	s.hub.bytes += bytes
	s.hub.watchers += n
	w.group.watchers += int32(n)
}

func (s *Stream) reply(r Reply) {
	s.replies = append(s.replies, r)
	s.wake()
	s.hub.run()
}

// wake queues the stream for work.
func (s *Stream) wake() {
	if !s.woken {
		s.woken = true
		s.hub.woken.push(s)
	}
}

// park wakes the stream when the hub has matched another view.
func (s *Stream) park() {
	if !s.parked {
		s.parked = true
		s.hub.parked.push(s)
	}
}

// workWatchers is the most watchers that one Work serves.
func (h *Hub) workWatchers() int { return max(1, int(h.step)/2) }

// progressFactor is how many times more watchers a Work serves when the client waits for progress, which can be reported only
// by a Work that serves all due watchers.
const progressFactor = 16

// giveWork hands out what there is for the stream, unless it is busy, or rests and has only history to send. It returns for
// how many watchers there is history in the work.
func (s *Stream) giveWork(b *budget) (watchers int) {
	if s.busy || s.stale || s.closed {
		return 0
	}
	v := s.hub.matched
	progress := s.progress && s.future == 0 && s.progressAt <= v.Revision()
	if s.progress && s.progressAt > v.Revision() {
		s.park()
	}
	notices := s.notices.take(s, b)
	if urgent := len(s.replies)+len(notices) > 0 || progress; !urgent && (s.resting > 0 || s.due.empty()) {
		if s.notices.round > 0 {
			s.wake()
		}
		return 0
	}
	most := s.hub.workWatchers()
	if progress {
		most *= progressFactor
	}
	w := &Work{
		View: v.View, Replies: s.replies, Due: s.takeDue(most), Notices: notices,
		revision: v.Revision(), viewNumber: v.number, watchers: len(s.all), oldFirst: s.oldFirst,
	}
	w.Progress = progress && s.due.empty()
	*b -= budget(len(w.Due))
	s.replies, s.progress, s.busy = nil, s.progress && !w.Progress, true
	s.give(w)
	return len(w.Due)
}

// takeDue moves the watchers that have been due longest to s.out.
func (s *Stream) takeDue(most int) []Due {
	for len(s.out) < most && !s.due.empty() {
		s.out = append(s.out, s.due.pop())
	}
	if len(s.out) == 0 {
		return nil
	}
	list := make([]Due, len(s.out))
	for i, w := range s.out {
		w.become(out)
		list[i] = Due{ID: w.id, Spec: w.spec(), Next: w.next, oldest: w.compacted, replaying: w.replaying}
		if w.lost() {
			list[i].Compacted = s.hub.newest.CompactRevision()
		}
	}
	return list
}
