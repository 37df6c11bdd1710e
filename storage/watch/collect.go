package watch

import (
	"errors"

	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Batch is the result of Read.
type Batch struct {
	// Responses are ready to be sent. Watchers that get the same events are adjacent and share one slice, and the distinct
	// slices together encode to no more than the limit given to Read.
	Responses []Response
	// Large is set instead of responses with events when the next revision of some watchers exceeds that limit on its own.
	Large *Large
	// Revision is the view's.
	Revision int64
	// Behind says that history is left for another Work.
	Behind bool
}

// Read finds the next events for a work: whole revisions that encode to at most limit bytes, previous values included. It
// changes only the work, so any goroutine may call it, once. pause, unless nil, is called at intervals of a long read with the
// work done since, and may block. An error is either from pause or means corruption.
func Read(w *Work, limit int, pause func(bytes int) error) (Batch, error) {
	c := collection{work: w, source: source{view: w.View, pause: pause}, limit: limit}
	w.View, c.Revision, c.Responses = nil, w.revision, w.cancellations
	c.endCompacted()
	for _, recent := range [...]bool{!w.oldFirst, w.oldFirst} {
		if c.Large != nil || w.stale {
			break
		}
		if err := w.noteStale(c.advance(recent)); err != nil {
			return Batch{}, err
		}
	}
	for i := range w.Due {
		if d := &w.Due[i]; d.Compacted == 0 && d.Next <= w.revision {
			c.Behind = true
		}
	}
	w.complete = !w.stale && !c.Behind && c.ended < w.watchers // a stream without watchers reports no progress
	for _, id := range w.Notices {
		// These had nothing due when the work was made.
		c.Responses = append(c.Responses, Response{ID: id, Revision: w.revision})
	}
	if w.Progress && w.complete {
		c.Responses = append(c.Responses, Response{ID: NoWatcher, Revision: w.revision})
	}
	return c.Batch, nil
}

// Collect is Read for a caller without a memory budget: it reads about slice bytes of events, or one revision of any size.
func Collect(w *Work, slice int) ([]Response, error) {
	b, err := Read(w, slice, nil)
	if err != nil || b.Large == nil {
		return b.Responses, err
	}
	var events []Event
	responses, err := b.Large.Read(func(e *Event) { events = append(events, Event{Event: b.Large.view.Keep(&e.Event), Prev: e.Prev}) })
	for i := range responses {
		responses[i].Events = events
	}
	return append(b.Responses, responses...), err
}

// noteStale turns the error of a stale view into a request to repeat the work on a newer one.
func (w *Work) noteStale(err error) error {
	if errors.Is(err, mvcc.ErrStaleView) {
		w.stale = true
		return nil
	}
	return err
}

// collection is a Read under way.
type collection struct {
	Batch
	source
	work         *Work
	bytes, limit int
	ended        int // watchers, by compaction
}

// endCompacted ends the watchers that have fallen behind the compact revision.
func (c *collection) endCompacted() {
	v := c.view
	for i := range c.work.Due {
		d := &c.work.Due[i]
		if d.Next < v.CompactRevision() && !v.Recent(d.Next) {
			d.Compacted = v.CompactRevision()
		}
		if d.Compacted > 0 {
			c.ended++
			c.Responses = append(c.Responses, Response{
				ID: d.ID, Compacted: d.Compacted, Revision: v.Revision(),
			})
		}
	}
}

// advance serves the watchers whose next revision is in memory, or those whose next revision is not.
func (c *collection) advance(recent bool) error {
	v := c.view
	classes := classify(c.work.Due, func(d *Due) bool {
		return d.Compacted == 0 && d.Next <= v.Revision() && v.Recent(d.Next) == recent
	})
	if len(classes.all) == 0 {
		return nil
	}
	p := pass{view: v, classes: classes, limit: c.limit, bytes: c.bytes, next: v.Revision() + 1}
	if err := c.scan(classes.all, p.take); err != nil {
		return err
	}
	for _, k := range classes.all {
		next := p.end(k)
		for i := range k.events {
			if err := c.addPrevious(k, &k.events[i]); err != nil {
				return err
			}
		}
		c.Responses = k.deliver(c.work, next, len(k.events) > 0, c.Responses)
	}
	c.bytes = p.bytes
	if p.large == nil {
		return nil
	}
	large := &Large{Revision: p.next, source: c.source, work: c.work, class: p.large}
	if err := large.measure(); err != nil {
		return err
	}
	c.Large = large
	return nil
}

const (
	// scanFactor is how many times its limit a pass reads in search of events.
	scanFactor = 8
	// rowBytes is what reading a row costs besides its key and value.
	rowBytes = 32
)

// pass distributes consecutive events among classes until it reaches its limit.
type pass struct {
	view         *mvcc.View
	classes      classes
	bytes, limit int
	scanned      int // bytes

	// revision is the one being read, and earlier the bytes that were collected before it.
	revision int64
	earlier  int
	// next is the first revision that the pass does not cover.
	next int64
	// last says that the pass ends with this revision, because some class was deferred.
	last bool
	// large is the class whose events of revision next exceed the limit on their own.
	large *class
}

// take is called with each event, and reports whether the pass continues.
func (p *pass) take(e *mvcc.Event) bool {
	if e.Rev.Main != p.revision {
		if p.last || p.scanned/scanFactor >= p.limit && p.revision != 0 {
			p.next = e.Rev.Main
			return false
		}
		p.revision, p.earlier = e.Rev.Main, p.bytes
	}
	p.scanned += rowBytes + len(e.KV.Key) + len(e.KV.Value)
	p.classes.visit(e.KV.Key, func(k *class) bool { return k.deferred || !k.wants(e) || p.add(k, e) })
	return p.next > p.revision
}

// add gives a class an event if it fits, and reports whether the pass continues.
func (p *pass) add(k *class, e *mvcc.Event) bool {
	size := k.encodedBytes(p.view, e)
	switch {
	case size <= p.limit-p.bytes:
		k.events = append(k.events, Event{Event: p.view.Keep(e)})
		k.bytes += size
		p.bytes += size
	case p.earlier > 0: // the revision is left for the next batch
		p.next = p.revision
	case p.bytes > k.bytes: // the first revision does not fit for all classes, so some have to wait
		p.bytes -= k.bytes
		k.events, k.deferred, p.last = nil, true, true
	default:
		p.next, p.large = p.revision, k
	}
	return p.next > p.revision
}

// end drops a class's events of an incomplete revision, and returns the first revision that the class does not get.
func (p *pass) end(k *class) (next int64) {
	if k.deferred {
		return p.revision
	}
	for len(k.events) > 0 && k.events[len(k.events)-1].Rev.Main >= p.next {
		k.events = k.events[:len(k.events)-1]
	}
	return p.next
}
