// Package steady provides a pause-safe clock.
package steady

import (
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
)

// maxStepTicks is how far a Clock advances at most between two steps, in Raft ticks.
const maxStepTicks = 2

// Time is a reading of a Clock. Its own type keeps it from being compared with the monotonic clock, whose readings are durations.
type Time int64

// Add returns the time d after t.
func (t Time) Add(d time.Duration) Time { return t + Time(d) }

// Sub returns the time that has passed between earlier and t.
func (t Time) Sub(earlier Time) time.Duration { return time.Duration(t - earlier) }

// A Clock follows the member's monotonic clock, but leaves out the time during which the process was paused. A process that resumes
// therefore finds its peers and its leases as it left them, and they have time to make contact before they time out.
//
// The owner calls Step on every Raft tick. A pause shows as a long gap between two steps, of which the Clock counts two ticks.
type Clock struct {
	source env.Clock
	now    Time          // this clock's time at the last step
	set    time.Duration // the source's time at the last step
	limit  time.Duration // the longest step
}

// New returns a Clock that starts at zero.
func New(source env.Clock, tick time.Duration) Clock {
	return Clock{source: source, set: source.Now(), limit: maxStepTicks * tick}
}

// Now returns the time.
func (c *Clock) Now() Time { return c.read(c.source.Now()) }

// Elapsed returns the time since the Clock started.
func (c *Clock) Elapsed() time.Duration { return c.Now().Sub(0) }

// Step advances the Clock. clock is the source's time.
func (c *Clock) Step(clock time.Duration) { c.now, c.set = c.read(clock), clock }

func (c *Clock) read(clock time.Duration) Time { return c.now.Add(min(clock-c.set, c.limit)) }
