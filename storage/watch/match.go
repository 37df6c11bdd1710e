package watch

import (
	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// budget is the number of elementary operations (an event matched, a watcher moved, a stream visited) left in a step.
type budget int

// spend takes one operation, and reports whether there was one left.
func (b *budget) spend() bool {
	*b--
	return *b >= 0
}

// numberedView is a view and its number in the sequence of views that the hub was given.
type numberedView struct {
	*mvcc.View
	number uint64
}

// match takes the hub from one view to a later one, in as many steps as it needs: it finds the groups whose range has
// changed, and makes their idle watchers due. In total it costs O(log n) for each event and each changed group, and O(1) for
// each watcher that it wakes.
type match struct {
	target numberedView  // no view while no match is under way
	next   mvcc.Revision // the first event that is not matched
	// groups counts down all groups when the events are not in memory.
	groups  countdown
	changed fifo[change]
}

// change is a group and the first revision that may have an event in its range.
type change struct {
	group *group
	first int64
}

func (m *match) active() bool { return m.target.View != nil }

func (m *match) begin(h *Hub) {
	m.target, m.next = h.newest, mvcc.Revision{Main: h.matched.Revision() + 1}
	m.groups = countdown(len(h.ranges.all))
}

// step continues the match, and reports whether it is complete.
func (m *match) step(h *Hub, b *budget) bool {
	return m.findChanged(h, b) && m.wakeChanged(h, b) && m.startFuture(h, b) && m.wakeParked(h, b)
}

func (m *match) findChanged(h *Hub, b *budget) (done bool) {
	switch v := m.target; {
	case m.next.Main > v.Revision() || len(h.ranges.all) == 0:
		done = true
	case v.Recent(m.next.Main):
		done = m.matchEvents(h, b)
	default:
		// A snapshot replaced the state, or the events have left memory. Each stream finds out what concerns it.
		for !done && b.spend() {
			at, ok := m.groups.next(len(h.ranges.all))
			if done = !ok; ok {
				m.note(h.ranges.all[at], m.next.Main)
			}
		}
	}
	if done {
		m.next = mvcc.Revision{Main: m.target.Revision() + 1}
	}
	return done
}

func (m *match) matchEvents(h *Hub, b *budget) (done bool) {
	done = true
	err := m.target.Scan(m.next, func(e *mvcc.Event) bool {
		if g := h.ranges.keys[string(e.KV.Key)]; g != nil {
			m.note(g, e.Rev.Main)
		}
		for b.spend() {
			g := h.ranges.take(e.KV.Key)
			if g == nil {
				return true
			}
			m.note(g, e.Rev.Main)
		}
		m.next, done = e.Rev, false
		return false
	})
	if err != nil {
		invariant.Check(false, "events in memory from revision %v: %v", m.next, err)
	}
	return done
}

// note records that a group's range has changed, unless this match has found that already.
func (m *match) note(g *group, revision int64) {
	if g.last < m.target.Revision() {
		g.last = m.target.Revision()
		m.changed.push(change{g, revision})
	}
}

func (m *match) wakeChanged(h *Hub, b *budget) bool {
	for m.changed.len() > 0 {
		if !b.spend() {
			return false
		}
		if c := m.changed.front(); c.group.idle.empty() {
			h.ranges.putBack(m.changed.pop().group)
		} else {
			c.group.idle.pop().makeDue(c.first)
		}
	}
	return true
}

// startFuture queues the watchers whose first revision has happened, or is the next one.
func (m *match) startFuture(h *Hub, b *budget) bool {
	for len(h.future) > 0 && h.future[0].start <= m.target.Revision()+1 {
		if !b.spend() {
			return false
		}
		w := h.future[0]
		w.leave()
		w.begin(m.target.Revision())
	}
	return true
}

func (m *match) wakeParked(h *Hub, b *budget) bool {
	for h.parked.len() > 0 {
		if !b.spend() {
			return false
		}
		s := h.parked.pop()
		s.parked, s.stale = false, false
		s.wake()
	}
	return true
}
