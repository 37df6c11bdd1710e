package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/watch"
)

// watchers are clients that follow the store, each with one watcher on one node at a time. They hop between nodes, some
// read slowly, and all resume behind what they have seen. What they see is held against the model's history: every
// change of their range once and in order, no progress ahead of it, and in the end nothing missing.
type watchers struct {
	w      *world
	rng    *rand.Rand
	all    []*follower
	storms int
}

// follower is one client.
type follower struct {
	l      *watchers
	name   string
	spec   watch.Spec
	pace   time.Duration // mean time until it has read what it was given
	next   int64         // the first revision of which it has not seen all
	sub    int64         // and its first change that it has not seen
	fresh  bool          // it asked for what comes from now on, and has not heard yet when that is
	node   *node         // where it is connected; nil while it is not
	life   int           // of the node when it connected
	visit  int           // grows with each connection: what an earlier one left behind does nothing
	stream *watch.Stream
	id     int64 // of its watcher; those with lower ids are a storm
	// excused says that the node it reads from has diverged: values may be wrong, nothing else.
	excused bool
	exposure
}

// exposure is what a connection has met of its node's divergence.
type exposure struct {
	mayEnd  bool // the node has diverged, so it may cancel the watcher
	mustEnd bool // the node knows that, so it must
	misled  bool // the node's revisions may be wrong: the client ignores what it is sent, and later resumes at next
}

// noteDivergence updates the exposure of a node's clients.
func (l *watchers) noteDivergence(n *node) {
	for _, f := range l.all {
		if f.node == n && n.twist.index > 0 {
			f.exposure = exposure{mayEnd: true, mustEnd: f.mustEnd || n.stat.DivergedAt > 0, misled: f.misled || n.misleads()}
		}
	}
}

func newWatchers(w *world, rng *rand.Rand) *watchers {
	l := &watchers{w: w, rng: rng}
	for at := range w.opt.Watchers {
		f := &follower{l: l, name: fmt.Sprintf("watcher %d", at+1), next: 1}
		for i, o := range []watch.Options{watch.PrevKV, watch.Notify, watch.NoPut, watch.NoDelete} {
			if rng.IntN([]int{2, 2, 8, 8}[i]) == 0 {
				f.spec.Options |= o
			}
		}
		switch rng.IntN(4) {
		case 0:
			f.spec.Key = fmt.Sprintf("k%d", rng.IntN(w.opt.Keys))
		case 1:
			f.spec.Key, f.spec.End = "k", "l"
		default:
			f.spec.Key, f.spec.End = "\x00", "\x00"
		}
		f.pace = time.Duration(1+rng.IntN(20)) * time.Millisecond
		if rng.IntN(3) == 0 {
			f.pace = time.Duration(1+rng.IntN(3)) * time.Second
		}
		if at >= fewWatchers { // one of a crowd: ready for more while its stream still rests
			f.pace = 10 * time.Microsecond
		}
		l.all = append(l.all, f)
	}
	return l
}

func (l *watchers) start() {
	for _, f := range l.all {
		f.live()
	}
}

// live is what a client does every now and then: it connects when it is not connected, or leaves, or asks for progress. Half
// of them never ask, because the question wakes a stream that was forgotten.
func (f *follower) live() {
	l := f.l
	l.w.queue.after(exponential(l.rng, 500*time.Millisecond), func() {
		if l.w.failure != "" {
			return
		}
		if f.node != nil && f.node.life != f.life {
			f.node = nil // the connection broke with the process
		}
		switch {
		case f.node == nil:
			f.connect(l.w.nodes[l.rng.IntN(len(l.w.nodes))])
		case f.misled && !f.mustEnd && !f.node.misleads():
			f.leave() // a snapshot has replaced the state before any comparison of hashes, so the node cannot always know
		case l.w.faulty && (f.id > 0 || l.rng.IntN(8) == 0):
			f.leave()
		case l.rng.IntN(3) == 0 && !f.node.paused && f.spec.Has(watch.PrevKV):
			f.node.guard(f.stream.AskProgress)
		}
		f.live()
	})
}

func (f *follower) connect(n *node) {
	if n.raft == nil || n.paused {
		return
	}
	f.visit++
	visit := f.visit
	n.guard(func() {
		s, err := n.raft.Watch(func(w *watch.Work) { f.given(n, visit, w) })
		if err != nil {
			return // not ready yet
		}
		f.node, f.life, f.stream, f.exposure = n, n.life, s, exposure{}
		f.l.noteDivergence(n)
		spec := f.spec
		f.id = f.stormSize()
		for range f.id {
			s.Create(0, spec)
		}
		spec.Start = f.start()
		s.Create(0, spec)
	})
}

// stormSize is how many other watchers the client creates before its own, on the same stream. A storm is more than the hub
// handles in one step, so the checked watcher is woken, served and closed by steps that have yielded the loop.
func (f *follower) stormSize() int64 {
	if !f.l.w.faulty || f.pace >= time.Second || f.l.storms == maxStorms || f.l.rng.IntN(32) > 0 {
		return 0
	}
	f.l.storms++
	return 2100 + f.l.rng.Int64N(400)
}

// maxStorms bounds the cost of a run.
const maxStorms = 2

// start is the first revision that the client asks for: mostly what it has not seen yet. Now and then it wants only what is
// still to come, either from now on or from a revision that nobody has reached, or it goes back to where history begins.
func (f *follower) start() int64 {
	if f.l.w.faulty && !f.fresh {
		switch f.l.rng.IntN(12) {
		case 0:
			f.fresh = true
		case 1, 2:
			f.next, f.sub = max(f.next, f.l.w.check.model.revision+1)+f.l.rng.Int64N(12), 0
		case 3, 4:
			f.next, f.sub = f.l.w.check.model.boundary(f.l.rng), 0
		}
	}
	if f.fresh {
		return 0
	}
	return f.next
}

func (f *follower) leave() {
	f.visit++
	if f.node.life == f.life && !f.node.paused {
		f.node.guard(f.stream.Close)
	}
	f.node = nil
}

// given carries work out as the server's goroutine would, some time later.
func (f *follower) given(n *node, visit int, w *watch.Work) {
	life, diverged := n.life, n.twist.index > 0
	cancels := w.View == nil
	switch {
	case f.visit != visit:
	case cancels && !f.mayEnd:
		f.l.w.violation("node %d cancels %s without having diverged", n.id, f.name)
	case !cancels && f.mustEnd:
		f.l.w.violation("node %d was found to have diverged, and continues to serve %s", n.id, f.name)
	}
	if !f.l.w.faulty { // a slower client could need more time for its backlog than the cluster has to converge
		f.pace = min(f.pace, time.Second/2)
	}
	f.l.w.queue.after(exponential(f.l.rng, f.pace), n.living(life, func() {
		if f.visit != visit {
			return
		}
		if f.fresh && !f.misled && len(w.Replies) > 0 {
			f.fresh, f.next, f.sub = false, w.Replies[0].Revision+1, 0
		}
		f.excused = diverged || n.twist.index > 0
		responses, err := f.read(n, w)
		if n.foundDamage(err) {
			f.leave()
			return
		}
		if err != nil {
			f.l.w.violation("%s on node %d: %v", f.name, n.id, err)
			return
		}
		for i := range responses {
			if r := &responses[i]; f.visit == visit && !f.misled && !cancels && (r.ID == f.id || r.ID == watch.NoWatcher) {
				f.see(n, r)
			}
		}
		if w.Last {
			f.canceled(n, responses)
		}
		if f.visit == visit {
			f.stream.Done(w)
		}
	}))
}

// canceled takes the last responses of a stream that a divergence has ended.
func (f *follower) canceled(n *node, responses []watch.Response) {
	// A misled client has ignored it if a real compaction has ended its watcher before.
	if !f.misled && f.id == 0 && (len(responses) != 1 || responses[0].Compacted <= 0) {
		f.l.w.violation("node %d ends the stream of %s without canceling its watcher: %+v", n.id, f.name, responses)
	}
	f.l.w.count.Faults[canceledWatches]++
	f.leave()
}

// watchSlice is small, so that catching up takes many.
const watchSlice = 2 << 10

// read reads a batch as the server does. Now and then the limit is so low that single revisions exceed it, and half of those
// are refused the memory. No batch may be larger than what was counted for it.
func (f *follower) read(n *node, w *watch.Work) ([]watch.Response, error) {
	limit := watchSlice
	if f.l.w.opt.LargeValues > 0 {
		limit *= 32 // or a slow watcher would get one large value at a time, and not catch up before the run ends
	}
	if f.l.rng.IntN(8) == 0 {
		limit = 1 + f.l.rng.IntN(200)
	}
	view := w.View
	batch, err := watch.Read(w, limit, nil)
	responses := batch.Responses
	if large := batch.Large; large != nil && f.l.rng.IntN(2) == 0 {
		var events []watch.Event
		var more []watch.Response
		more, err = large.Read(func(e *watch.Event) { events = append(events, watch.Event{Event: view.Keep(&e.Event), Prev: e.Prev}) })
		for _, r := range more {
			r.Events = events
			responses = append(responses, r)
		}
		limit = large.Bytes
	}
	for _, r := range responses {
		if r.ID == f.id && eventBytes(r.Events) > limit {
			f.l.w.violation("%s is given by node %d events of %d bytes, and %d were counted", f.name, n.id, eventBytes(r.Events), limit)
		}
	}
	return responses, err
}

// eventBytes is a lower bound of the encoded size of events.
func eventBytes(events []watch.Event) (bytes int) {
	for _, e := range events {
		if bytes += mvcc.KeyValueSize(e.KV); e.Prev != nil {
			bytes += mvcc.KeyValueSize(e.Prev)
		}
	}
	return bytes
}

// see holds what the client is sent against the history.
func (f *follower) see(n *node, r *watch.Response) {
	c := f.l.w.check
	f.l.w.trace.event(f.l.w.queue.now, n.id, f.name, uint64(r.Revision), uint64(len(r.Events)), uint64(r.Compacted))
	if r.Compacted > 0 {
		if r.Compacted <= f.next {
			f.l.w.violation("%s, at revision %d, ended by node %d for a compaction at %d", f.name, f.next, n.id, r.Compacted)
		}
		f.next, f.sub = r.Compacted, 0
		f.leave()
		return
	}
	for i := range r.Events {
		f.event(n, &r.Events[i])
	}
	f.l.w.count.WatchEvents += len(r.Events)
	if len(r.Events) > 0 {
		f.whole(n)
	} else {
		f.l.w.count.WatchNotices++
	}
	// With events or without, the client may resume after the response's revision.
	if r.Revision < f.next-1 {
		f.l.w.violation("%s, at revision %d, is told by node %d of progress up to %d", f.name, f.next, n.id, r.Revision)
	}
	if missed, ok := c.model.firstIn(&f.spec, f.next, f.sub, r.Revision); ok {
		f.l.w.violation("%s is told by node %d of progress up to %d, and was not given the %s at %d", f.name, n.id,
			r.Revision, missed, missed.revision)
	}
	f.next = max(f.next, r.Revision+1)
}

func (f *follower) event(n *node, e *watch.Event) {
	m := f.l.w.check.model
	want, ok := m.firstIn(&f.spec, f.next, f.sub, e.Rev.Main)
	if !ok || want.revision != e.Rev.Main || want.sub != e.Rev.Sub || want.key != string(e.KV.Key) || want.value != string(e.KV.Value) && !f.excused || want.deleted != e.Delete {
		f.l.w.violation("%s, at revision %d, is given by node %d %s=%s at %d (deletion %t), the history has %s at %d", f.name, f.next,
			n.id, e.KV.Key, e.KV.Value, e.Rev.Main, e.Delete, want, want.revision)
		return
	}
	if f.spec.Has(watch.PrevKV) && n.view != nil && e.Rev.Main > n.view.KV.CompactRevision() {
		prev, ok := m.at(want.key, want.revision-1)
		if ok != (e.Prev != nil) || ok && prev.value != string(e.Prev.Value) && !f.excused {
			f.l.w.violation("%s is given by node %d the %s at %d with %v before it, the history has %s", f.name, n.id, want,
				want.revision, e.Prev, prev)
		}
	}
	f.next, f.sub = e.Rev.Main, e.Rev.Sub+1
}

// whole ends a response: a revision comes in one, with all its changes.
func (f *follower) whole(n *node) {
	if missing, ok := f.l.w.check.model.firstIn(&f.spec, f.next, f.sub, f.next); ok {
		f.l.w.violation("%s is given by node %d a part of revision %d, without the %s", f.name, n.id, f.next, missing)
	}
	f.next, f.sub = f.next+1, 0
}

// caughtUp tells whether every client has seen all there is.
func (l *watchers) caughtUp() bool {
	for _, f := range l.all {
		if _, missing := l.w.check.model.firstIn(&f.spec, f.next, f.sub, l.w.check.model.revision); missing {
			return false
		}
	}
	return true
}
