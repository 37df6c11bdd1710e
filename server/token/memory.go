package token

import (
	"container/list"
	"sync"
	"time"
)

// Limits of a memory. Tokens of usual length reach the first of them.
const (
	mostTokens = 100_000
	mostBytes  = 64 << 20 // of texts
)

// memory has what was found out about tokens, T, until they have not been used for a time. If there are too many, it forgets those that
// were used least recently.
type memory[T any] struct {
	clock Clock
	idle  time.Duration

	mu     sync.Mutex
	tokens map[string]*list.Element // of *remembered[T], by text
	order  list.List                // the one used last is in front
	bytes  int
}

type remembered[T any] struct {
	text string
	fact T
	used time.Duration
}

func newMemory[T any](clock Clock, idle time.Duration) *memory[T] {
	return &memory[T]{clock: clock, idle: idle, tokens: map[string]*list.Element{}}
}

// of returns what is known of a token, which counts as its use.
func (m *memory[T]) of(text string) (fact T, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r := m.use(m.tokens[text]); r != nil {
		return r.fact, true
	}
	return fact, false
}

func (m *memory[T]) use(e *list.Element) *remembered[T] {
	if e == nil {
		return nil
	}
	r, now := e.Value.(*remembered[T]), m.clock.Now()
	if now-r.used > m.idle {
		m.forget(e)
		return nil
	}
	r.used = now
	m.order.MoveToFront(e)
	return r
}

// add takes a token in.
func (m *memory[T]) add(text string, fact T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.tokens[text]; e != nil { // two calls found out the same
		m.use(e)
		return
	}
	now := m.clock.Now()
	e := m.order.PushFront(&remembered[T]{text, fact, now})
	m.tokens[text] = e
	m.bytes += len(text)
	for m.order.Len() > mostTokens || m.bytes > mostBytes || m.anyIdle(now) {
		m.forget(m.order.Back())
	}
}

// anyIdle reports whether there is a token that nobody has used for too long.
func (m *memory[T]) anyIdle(now time.Duration) bool {
	last := m.order.Back()
	return last != nil && now-last.Value.(*remembered[T]).used > m.idle
}

func (m *memory[T]) forget(e *list.Element) {
	r := m.order.Remove(e).(*remembered[T])
	delete(m.tokens, r.text)
	m.bytes -= len(r.text)
}
