package vitals

import (
	"cmp"
	"sync"
	"time"
)

const (
	// ProbeTimeout is the time after which a probe is overdue.
	ProbeTimeout = 2 * time.Second
	// A probe runs at most once per probeInterval, and its result counts for probeValidity. A caller waits for at most probeWait, so that a
	// member with a fault still reports its status.
	probeInterval = 1500 * time.Millisecond
	probeValidity = 3 * time.Second
	probeWait     = 100 * time.Millisecond
)

// Probes test on demand what an election needs, but replication does not use. For example, a follower may write nothing to its data
// directory until it has to save a vote. Probes is safe for concurrent use, and the zero value is ready for use.
type Probes[K comparable] struct {
	mu     sync.Mutex
	probes map[K]*probe
}

// A Test is what a probe runs.
type Test struct {
	Run func() error
	// Expected is how long Run takes without a fault. A success counts for that much longer, and the test becomes overdue that much later.
	Expected time.Duration
}

// Pending describes a test without a recent success.
type Pending struct {
	For time.Duration // for which it has been tried, beyond the expected duration
	Err error         // of the last attempt in that time; nil if none has ended
}

type probe struct {
	done                    chan struct{} // nil unless an attempt is in progress
	began, ended, succeeded time.Time     // of the latest attempts
	pendingSince            time.Time     // the first of the recent attempts without a success
	err                     error         // of the last attempt since then
}

func (p *probe) passed(t Test) bool { return time.Since(p.succeeded) < probeValidity+t.Expected }

// Pending runs the tests that are due in the background. It returns the tests without a recent success.
func (ps *Probes[K]) Pending(tests map[K]Test) map[K]Pending {
	deadline := time.Now().Add(probeWait)
	for _, done := range ps.begin(tests) {
		select {
		case <-done:
		case <-time.After(time.Until(deadline)):
		}
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	pending := map[K]Pending{}
	for key, test := range tests {
		if p := ps.probes[key]; !p.pendingSince.IsZero() && !p.passed(test) {
			pending[key] = Pending{max(0, time.Since(p.pendingSince)-test.Expected), p.err}
		}
	}
	return pending
}

// begin returns the attempts that the caller has to wait for.
func (ps *Probes[K]) begin(tests map[K]Test) (attempts []chan struct{}) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.probes == nil {
		ps.probes = map[K]*probe{}
	}
	for key, test := range tests {
		p := cmp.Or(ps.probes[key], &probe{})
		ps.probes[key] = p
		if p.done == nil && time.Since(p.began) >= probeInterval {
			p.done, p.began = make(chan struct{}), time.Now()
			if p.pendingSince.IsZero() || time.Since(p.ended) >= probeValidity {
				p.pendingSince, p.err = p.began, nil
			}
			go func() { ps.end(p, test.Run()) }()
		}
		if p.done != nil && !p.passed(test) {
			attempts = append(attempts, p.done)
		}
	}
	return attempts
}

func (ps *Probes[K]) end(p *probe, err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	close(p.done)
	p.done, p.ended, p.err = nil, time.Now(), err
	if err == nil {
		p.succeeded, p.pendingSince = p.ended, time.Time{}
	}
}
