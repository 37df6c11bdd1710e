package env

import (
	"sync"
	"time"
)

// osClock is the machine's clock. Its zero is the moment the OS was made.
type osClock struct {
	boot time.Time // carries the monotonic reading that Now subtracts
	post func(func())

	mu      sync.Mutex
	pending map[*timer]func()
}

// Now is the time since boot; setting the wall clock does not move it.
func (c *osClock) Now() time.Duration { return time.Since(c.boot) }

// Wall is the wall clock.
func (c *osClock) Wall() time.Time { return time.Now() }

// After runs f on the loop once d has passed, unless stop is called before, on the loop. The runtime's timer only posts a function
// that looks f up, so stop takes effect even if the timer has fired and that function is already queued.
func (c *osClock) After(d time.Duration, f func()) (stop func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := new(timer)
	t.runtime = time.AfterFunc(d, func() {
		c.post(func() {
			if f := c.take(t); f != nil {
				f()
			}
		})
	})
	c.pending[t] = f
	return func() { c.take(t) }
}

// timer identifies one call of After.
type timer struct{ runtime *time.Timer }

// take cancels a timer and returns its function, or nil if the timer is no longer pending.
func (c *osClock) take(t *timer) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.pending[t]
	delete(c.pending, t)
	t.runtime.Stop()
	return f
}

// close cancels all timers. Their functions would otherwise keep a closed member's memory reachable until they are due.
func (c *osClock) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for t := range c.pending {
		t.runtime.Stop()
	}
	clear(c.pending)
}

// ClockOrigin returns the time at which the Now of this OS's clock was zero.
func (o *OS) ClockOrigin() time.Time { return o.clock.boot }
