// Package steady provides a pause-safe clock.
package steady

import (
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
)

// maxStepTicks is how far a Clock advances at most between two steps, in Raft ticks.
const maxStepTicks = 2

// A Clock follows the member's monotonic clock, but leaves out the time during which the process was paused. A process that resumes
// therefore finds its peers and its leases as it left them, and they have time to make contact before they time out.
//
// The owner calls Step on every Raft tick. A pause shows as a long gap between two steps, of which the Clock counts two ticks.
type Clock struct {
	source env.Clock
	now    time.Duration // this clock's time at the last step
	set    time.Duration // the source's time at the last step
	limit  time.Duration // the longest step
}

// New returns a Clock that starts at zero.
func New(source env.Clock, tick time.Duration) Clock {
	return Clock{source: source, set: source.Now(), limit: maxStepTicks * tick}
}

// Now returns the time. It is not comparable with the source's time.
func (c *Clock) Now() time.Duration { return c.read(c.source.Now()) }

// Step advances the Clock. clock is the source's time.
func (c *Clock) Step(clock time.Duration) { c.now, c.set = c.read(clock), clock }

func (c *Clock) read(clock time.Duration) time.Duration {
	return c.now + min(clock-c.set, c.limit)
}
