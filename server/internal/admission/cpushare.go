package admission

import (
	"time"

	"golang.org/x/time/rate"
)

const (
	// maxShare and minShare bound the part of the processors that expensive reads get beside other work. Sending their responses costs
	// at least as much again.
	maxShare = 1.0 / 8
	minShare = 1.0 / 64
	// shareStep is the additive increase. The share grows from its minimum to its maximum in about two seconds.
	shareStep = 1.0 / 2048
	// lateWakeup is the scheduling delay that indicates contention. Timers on an idle machine fire up to a millisecond late.
	lateWakeup = 2 * time.Millisecond
	// cpuBurst is how long expensive reads may run beyond their share before they sleep. No slice is charged for more, because
	// a slice that takes longer was probably descheduled.
	cpuBurst = 2 * time.Millisecond
)

// cpuShare is a token bucket of CPU time whose rate follows the load of the machine, by additive increase and multiplicative decrease.
//
// Its signal is how late a read wakes from the sleep between two slices. That is the time that any goroutine waits for a CPU, whether
// the CPUs are taken by this process or by others, so small requests wait as long. cpuShare is not safe for concurrent use.
type cpuShare struct {
	processors int
	share      float64
	bucket     *rate.Limiter // in nanoseconds of running reads
}

func newCPUShare(processors int) *cpuShare {
	c := &cpuShare{processors: processors, share: maxShare}
	c.bucket = rate.NewLimiter(c.rate(), int(cpuBurst))
	return c
}

func (c *cpuShare) rate() rate.Limit {
	return rate.Limit(c.share * float64(c.processors) * float64(time.Second))
}

// charge accounts for a slice that ran for so long, and returns how long reads must sleep to stay within their share.
func (c *cpuShare) charge(ran time.Duration) time.Duration {
	now := time.Now()
	return c.bucket.ReserveN(now, int(min(ran, cpuBurst))).DelayFrom(now)
}

// adapt adjusts the share after a sleep that ended so much later than it should have.
func (c *cpuShare) adapt(late time.Duration) {
	if late > lateWakeup {
		c.share = max(c.share/2, minShare)
	} else {
		c.share = min(c.share+shareStep, maxShare)
	}
	c.bucket.SetLimit(c.rate())
}
