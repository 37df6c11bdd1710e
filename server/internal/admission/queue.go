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
	clients map[any]*client[T]
	active  int // clients that have entries
	now     int64
	added   uint64
}

// Entry is a request in a Queue.
type Entry[T any] struct {
	Value   T
	client  *client[T]
	finish  int64
	arrival uint64

	earliest   int64     // its finish if the client had no other request
	refund     int64     // by which it has moved forward, and the client's later entries have not yet
	prev, next *Entry[T] // of the same client, by arrival
}

type client[T any] struct {
	newest *Entry[T] // nil if it has no entries
	finish int64     // of its newest request
}

func compare[T any](a, b *Entry[T]) int {
	return cmp.Or(cmp.Compare(a.finish, b.finish), cmp.Compare(a.arrival, b.arrival))
}

// Add queues a request of a client, which any comparable value identifies.
func (q *Queue[T]) Add(clientID any, cost int64, value T) *Entry[T] {
	c := q.clients[clientID]
	if c == nil {
		if q.clients == nil {
			q.clients = map[any]*client[T]{}
		}
		c = &client[T]{}
		q.clients[clientID] = c
	}
	c.finish = max(c.finish, q.now) + cost
	q.added++
	e := &Entry[T]{Value: value, client: c, finish: c.finish, arrival: q.added, earliest: q.now + cost, prev: c.newest}
	if c.newest == nil {
		q.active++
	} else {
		c.newest.next = e
	}
	c.newest = e
	q.insert(e)
	return e
}

func (q *Queue[T]) insert(e *Entry[T]) {
	at, _ := slices.BinarySearchFunc(q.entries, e, compare)
	q.entries = slices.Insert(q.entries, at, e)
}

func (q *Queue[T]) delete(e *Entry[T]) (found bool) {
	at, found := slices.BinarySearchFunc(q.entries, e, compare)
	if found {
		q.entries = slices.Delete(q.entries, at, at+1)
	}
	return found
}

// Remove takes an entry that was served out of the queue, if it is still there.
func (q *Queue[T]) Remove(e *Entry[T]) { q.Withdraw(e, 0) }

// Withdraw is Remove for an entry that leaves early. Its client is not charged for the unserved part of the cost.
func (q *Queue[T]) Withdraw(e *Entry[T], unserved int64) {
	found := q.delete(e)
	if !found {
		return
	}
	q.passOn(e, e.refund+unserved)
	e.unlink()
	if e.client.newest == nil {
		q.active--
	}
	switch {
	case q.active == 0:
		clear(q.clients)
		q.now = 0
	case len(q.clients) > 2*q.active+idleClients:
		maps.DeleteFunc(q.clients, func(_ any, c *client[T]) bool { return c.newest == nil })
	}
}

// passOn gives a refund to the request that follows e. That request passes it on when it leaves, so a burst of withdrawals moves one
// entry each, and not all of the client's entries.
func (q *Queue[T]) passOn(e *Entry[T], refund int64) {
	next := e.next
	if next == nil {
		e.client.finish -= refund
		return
	}
	refund = min(refund, next.finish-next.earliest)
	if refund > 0 {
		q.delete(next)
		next.finish, next.refund = next.finish-refund, next.refund+refund
		q.insert(next)
	}
}

// unlink removes e from its client's list.
func (e *Entry[T]) unlink() {
	if e.prev != nil {
		e.prev.next = e.next
	}
	if e.next != nil {
		e.next.prev = e.prev
	} else {
		e.client.newest = e.prev
	}
	e.prev, e.next = nil, nil
}

// Served advances virtual time by work that was done for a request in the queue.
func (q *Queue[T]) Served(work int64) { q.now += work / int64(max(q.active, 1)) }

// Len returns the number of entries.
func (q *Queue[T]) Len() int { return len(q.entries) }

// At returns the entry at a position. Position 0 is served first, and the last position belongs to the heaviest client.
func (q *Queue[T]) At(i int) *Entry[T] { return q.entries[i] }
