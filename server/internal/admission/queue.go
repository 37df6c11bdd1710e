package admission

import (
	"cmp"
	"maps"
	"slices"
)

// idleClients is how many clients without a request a Queue remembers at least.
const idleClients = 64

// Queue orders requests by weighted fair queueing. The zero value is empty. It is not safe for concurrent use.
//
// Virtual time is the work that each client would have received if the resource were shared equally among the clients with
// requests. A request's position is the virtual time at which it would finish under that sharing. So a cheap request passes
// expensive ones, a client with many requests queues behind itself, and no request starves.
type Queue[T any] struct {
	entries []*Entry[T] // by finish, then by arrival
	clients map[any]*client
	active  int // clients that have entries
	now     int64
	added   uint64
}

// Entry is a request in a Queue.
type Entry[T any] struct {
	Value   T
	client  *client
	finish  int64
	arrival uint64
}

type client struct {
	entries int
	finish  int64 // of its newest request
}

func compare[T any](a, b *Entry[T]) int {
	return cmp.Or(cmp.Compare(a.finish, b.finish), cmp.Compare(a.arrival, b.arrival))
}

// Add queues a request of a client, which any comparable value identifies.
func (q *Queue[T]) Add(clientID any, cost int64, value T) *Entry[T] {
	c := q.clients[clientID]
	if c == nil {
		if q.clients == nil {
			q.clients = map[any]*client{}
		}
		c = &client{}
		q.clients[clientID] = c
	}
	if c.entries++; c.entries == 1 {
		q.active++
	}
	c.finish = max(c.finish, q.now) + cost
	q.added++
	e := &Entry[T]{Value: value, client: c, finish: c.finish, arrival: q.added}
	at, _ := slices.BinarySearchFunc(q.entries, e, compare)
	q.entries = slices.Insert(q.entries, at, e)
	return e
}

// Remove takes an entry out of the queue, if it is still there.
func (q *Queue[T]) Remove(e *Entry[T]) {
	at, found := slices.BinarySearchFunc(q.entries, e, compare)
	if !found {
		return
	}
	q.entries = slices.Delete(q.entries, at, at+1)
	if e.client.entries--; e.client.entries == 0 {
		q.active--
	}
	switch {
	case q.active == 0:
		clear(q.clients)
		q.now = 0
	case len(q.clients) > 2*q.active+idleClients:
		maps.DeleteFunc(q.clients, func(_ any, c *client) bool { return c.entries == 0 })
	}
}

// Served advances virtual time by work that was done for a request in the queue.
func (q *Queue[T]) Served(work int64) { q.now += work / int64(max(q.active, 1)) }

// Len returns the number of entries.
func (q *Queue[T]) Len() int { return len(q.entries) }

// At returns the entry at a position. Position 0 is served first, and the last position belongs to the heaviest client.
func (q *Queue[T]) At(i int) *Entry[T] { return q.entries[i] }
