package watch

// queue is an intrusive FIFO list of watchers. A watcher is in at most one.
type queue struct{ first, last *watcher }

func (q *queue) empty() bool { return q.first == nil }

func (q *queue) push(w *watcher) {
	w.before, w.after = q.last, nil
	if q.last == nil {
		q.first = w
	} else {
		q.last.after = w
	}
	q.last = w
}

func (q *queue) remove(w *watcher) {
	if w.before == nil {
		q.first = w.after
	} else {
		w.before.after = w.after
	}
	if w.after == nil {
		q.last = w.before
	} else {
		w.after.before = w.before
	}
	w.before, w.after = nil, nil
}

func (q *queue) pop() *watcher {
	w := q.first
	q.remove(w)
	return w
}

// fifo is a queue in a slice.
type fifo[T any] struct {
	items []T
	head  int
}

func (f *fifo[T]) len() int    { return len(f.items) - f.head }
func (f *fifo[T]) push(item T) { f.items = append(f.items, item) }
func (f *fifo[T]) front() T    { return f.items[f.head] }

func (f *fifo[T]) pop() T {
	item := f.front()
	if f.head++; f.head > f.len() {
		n := copy(f.items, f.items[f.head:])
		clear(f.items[n:])
		f.items, f.head = f.items[:n], 0
	}
	return item
}

// swapRemove removes an element by moving the last one into its place.
func swapRemove[T any](list []T, at int) []T {
	last := len(list) - 1
	list[at] = list[last]
	clear(list[last:])
	return list[:last]
}

// countdown is a resumable position in a slice that changes by append and swapRemove: the number of elements left to visit.
// Because it runs backwards, it visits every element that stays in the slice at least once.
type countdown int

// next returns the next index of a slice that has the given length now.
func (c *countdown) next(length int) (at int, ok bool) {
	at = min(int(*c), length) - 1
	*c = countdown(max(at, 0))
	return at, at >= 0
}

// byStart is a min-heap of watchers by their first revision, for container/heap.
type byStart []*watcher

func (h byStart) Len() int           { return len(h) }
func (h byStart) Less(i, j int) bool { return h[i].start < h[j].start }

func (h byStart) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapSlot, h[j].heapSlot = int32(i), int32(j)
}

func (h *byStart) Push(x any) {
	w := x.(*watcher)
	w.heapSlot = int32(len(*h))
	*h = append(*h, w)
}

func (h *byStart) Pop() any {
	w := (*h)[len(*h)-1]
	*h = swapRemove(*h, len(*h)-1)
	return w
}
