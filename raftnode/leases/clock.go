package leases

import (
	"time"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
)

// leaseClock is a pause-safe clock that also stops while its member has no contact with a quorum, because no keep-alive can be confirmed
// then. Stopping only makes deadlines later, so it cannot lose a confirmed renewal.
type leaseClock struct {
	steady    steady.Clock
	stopped   bool
	stoppedAt time.Duration // the last time on this clock at which it stood still
	stepped   time.Duration // this clock's time at the last step
	skipped   time.Duration // how far this clock was behind the steady clock at the last step
}

func (c *leaseClock) now() time.Duration {
	if c.stopped {
		return c.stepped
	}
	return c.steady.Elapsed() - c.skipped
}

// step advances the clock, and stops or starts it.
func (c *leaseClock) step(monotonic time.Duration, stop bool) {
	c.steady.Step(monotonic)
	now := c.steady.Elapsed()
	if c.stopped {
		c.skipped, c.stoppedAt = now-c.stepped, c.stepped
	}
	c.stepped, c.stopped = now-c.skipped, stop
}

// stepClock runs on every tick and leader change. The other members may have had a quorum while this member's clock was stopped, and a
// later leader would adopt its late deadlines. So after an election timeout of stopped time, a follower asks the leader for the real ones.
// It lets a new leader finish its survey first, in which assumed deadlines count for less.
func (l *Lessor) stepClock(now time.Duration) {
	c := &l.clock
	c.step(now, l.cfg.Contact != nil && !l.cfg.Contact.HasQuorum())
	if c.stopped || c.skipped-l.skippedAtSync < l.cfg.Election || c.stepped-c.stoppedAt < l.cfg.Election {
		return
	}
	l.skippedAtSync = c.skipped
	if l.lead == nil {
		l.assumeAll()
	}
}
