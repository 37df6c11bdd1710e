package watch

import "container/heap"

// state is where a watcher is.
type state uint8

const (
	idle   state = iota // in its group's queue: nothing that concerns it is left
	due                 // in its stream's queue: there may be events from next on
	out                 // in the work that its stream carries out
	future              // in the hub's heap: the hub has not reached the revision before its start
	gone
)

// watcher is one watch of a stream. There may be very many, so its range is its group's.
type watcher struct {
	id            int64
	stream        *Stream
	group         *group
	before, after *watcher // in its queue
	// start is the first revision that it wants.
	start int64
	// next is the first revision that it has not been given, while it is due or out.
	next   int64
	resume int64 // see Position
	// compacted is the compact revision when it was created. What was given up before that is not shown to it, also where
	// this member still has it in memory.
	compacted int64
	slot      int32 // in Stream.all
	heapSlot  int32 // in Hub.future
	options   Options
	state     state
	spoke     bool // it was given events since the last round of notices
	replaying bool // it started in the past, and has not caught up yet
	repeats   bool // see Position
}

// lost reports whether its start was compacted when it was created.
func (w *watcher) lost() bool { return w.start < w.compacted }

func (w *watcher) spec() Spec {
	return Spec{Key: w.group.key, End: w.group.end, Start: w.start, Options: w.options}
}

// pending reports whether the watcher may have events to get.
func (w *watcher) pending() bool { return w.state == due || w.state == out }

func (w *watcher) become(next state) {
	h := w.stream.hub
	if w.pending() {
		h.pending--
	}
	if w.state = next; w.pending() {
		h.pending++
	}
}

// begin queues a watcher that has been given nothing, once the hub has reached the revision before its start.
func (w *watcher) begin(revision int64) {
	if w.start <= revision {
		w.makeDue(w.start)
	} else {
		w.makeIdle()
	}
}

// makeDue puts a watcher that is in no list into its stream's queue.
func (w *watcher) makeDue(next int64) {
	w.become(due)
	w.next = next
	w.stream.due.push(w)
	w.stream.wake()
}

// makeIdle puts a watcher that is in no list into its group's queue.
func (w *watcher) makeIdle() {
	w.become(idle)
	w.group.idle.push(w)
}

// makeFuture puts a watcher that is in no list into the hub's heap.
func (w *watcher) makeFuture() {
	w.become(future)
	w.stream.future++
	heap.Push(&w.stream.hub.future, w)
}

// leave takes a watcher out of the list where it is.
func (w *watcher) leave() {
	s := w.stream
	switch w.state {
	case idle:
		w.group.idle.remove(w)
	case due:
		s.due.remove(w)
	case future:
		heap.Remove(&s.hub.future, int(w.heapSlot))
		if s.future--; s.future == 0 && s.progress {
			s.wake()
		}
	}
	w.become(gone)
}
