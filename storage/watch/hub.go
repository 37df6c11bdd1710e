package watch

import (
	"time"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// stepOperations is how many elementary operations each of the hub's tasks performs before it yields the loop.
const stepOperations = 2048

// Hub knows all watchers of a node. It belongs to the loop, as do its Streams. No call does work that grows with the number of
// watchers, streams or events: what exceeds a step continues from a timer.
type Hub struct {
	// newest is the view of the last Advance. matched is the newest view whose events have woken their watchers, and the one
	// that streams read. Both are empty until the node has a state to show.
	newest, matched numberedView
	// trusted is the number of the first view after the last Suspend.
	trusted uint64
	match   match

	ranges  ranges
	future  byStart
	streams []*Stream // open ones, each with its place here in slot
	// woken are the streams that may have something to do, parked those that wait for another view, and closing the closed ones
	// that still have watchers.
	woken, parked, closing fifo[*Stream]
	watchers, pending      int   // all, and those that may have events to get
	bytes                  int64 // of memory that the watchers take
	slow                   census

	interval func() time.Duration
	after    func(d time.Duration, f func()) (stop func())
	step     budget // stepOperations, except in tests
	yielded  bool   // a timer will continue the work
}

// NewHub returns a hub without watchers. interval returns the time to a stream's next round of progress notices; after
// calls f where the hub lives, once d has passed (env.Clock.After).
func NewHub(interval func() time.Duration, after func(d time.Duration, f func()) (stop func())) *Hub {
	return &Hub{ranges: newRanges(), interval: interval, after: after, step: stepOperations}
}

// Watchers is the number of watchers.
func (h *Hub) Watchers() int { return h.watchers }

// SlowWatchers is the number of watchers that need revisions from the state file, as last counted by Tick.
func (h *Hub) SlowWatchers() int { return h.slow.result }

// Open starts a stream. give is called on the loop whenever there is work for it and the last one was reported done; it
// must not call the hub. The hub must have a view.
func (h *Hub) Open(give func(*Work)) *Stream {
	invariant.Check(h.newest.View != nil, "watch stream opened before there is anything to see")
	s := &Stream{hub: h, give: give, slot: len(h.streams), byID: map[int64]*watcher{}}
	h.streams = append(h.streams, s)
	return s
}

// Suspend holds back what the streams are owed until the next Advance: the state behind the view is damaged. Work that was
// given already is not taken back.
func (h *Hub) Suspend() { h.trusted = h.newest.number + 1 }

// Advance takes a new view, which must not be older than the one before, and gives work to the streams that it concerns.
func (h *Hub) Advance(v *mvcc.View) {
	if old := h.newest; old.View != nil && v.Revision() < old.Revision() {
		invariant.Check(false, "watch hub at revision %d gets a view of revision %d", old.Revision(), v.Revision())
	}
	h.newest = numberedView{v, h.newest.number + 1}
	if h.matched.View == nil {
		h.matched = h.newest
	}
	h.run()
}

// Tick continues the count of slow watchers. With many watchers, one count takes several ticks.
func (h *Hub) Tick(time.Duration) { h.slow.step(h, h.step) }

// run does one step of each task, and sets a timer if work is left.
func (h *Hub) run() {
	h.matchStep(h.step)
	if h.mayGive() {
		h.giveStep(h.step)
	}
	h.closeStep(h.step)
	if left := h.behind() || h.mayGive() && h.woken.len() > 0 || h.closing.len() > 0; left && !h.yielded {
		h.yielded = true
		h.after(0, func() {
			h.yielded = false
			h.run()
		})
	}
}

// behind reports whether there is a view that has not been matched.
func (h *Hub) behind() bool { return h.matched.number < h.newest.number }

// mayGive reports whether streams may get work. During a match, watchers become due for revisions that the matched view lacks.
func (h *Hub) mayGive() bool { return !h.match.active() && h.matched.number >= h.trusted }

func (h *Hub) matchStep(b budget) {
	if !h.behind() {
		return
	}
	if !h.match.active() {
		h.match.begin(h)
	}
	if h.match.step(h, &b) {
		h.matched, h.match.target = h.match.target, numberedView{}
	}
}

func (h *Hub) giveStep(b budget) {
	r := round{hub: h}
	for h.woken.len() > 0 && b.spend() {
		s := h.woken.pop()
		s.woken = false
		r.give(s, &b)
	}
	r.rest()
}

func (h *Hub) closeStep(b budget) {
	for h.closing.len() > 0 && b.spend() {
		if s := h.closing.front(); len(s.all) > 0 {
			s.remove(s.all[len(s.all)-1])
		} else {
			h.closing.pop()
		}
	}
}

// census counts the slow watchers, a step at a time.
type census struct {
	streams, watchers countdown
	stream            *Stream // that watchers counts down
	count, result     int
}

func (c *census) step(h *Hub, b budget) {
	if h.pending == 0 {
		*c = census{}
		return
	}
	if c.stream == nil {
		c.streams, c.count = countdown(len(h.streams)), 0
	}
	for b.spend() {
		if s := c.stream; s != nil {
			if at, ok := c.watchers.next(len(s.all)); ok {
				if w := s.all[at]; w.pending() && !h.newest.Recent(w.next) {
					c.count++
				}
				continue
			}
		}
		at, ok := c.streams.next(len(h.streams))
		if !ok {
			c.stream, c.result = nil, c.count
			return
		}
		if c.stream = h.streams[at]; c.stream.busy || !c.stream.due.empty() {
			c.watchers = countdown(len(c.stream.all))
		}
	}
}
