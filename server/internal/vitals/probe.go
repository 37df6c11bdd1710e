package vitals

import (
	"cmp"
	"errors"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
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

type probe struct {
	done                    chan struct{} // nil unless an attempt is in progress
	began, ended, succeeded time.Time     // of the latest attempts
	pendingSince            time.Time     // the first of the recent attempts without a success
}

// Pending runs the tests that are due in the background. It returns those without a recent success, and for how many milliseconds they have
// been tried.
func (ps *Probes[K]) Pending(tests map[K]func() error) map[K]int64 {
	deadline := time.Now().Add(probeWait)
	for _, done := range ps.begin(tests) {
		select {
		case <-done:
		case <-time.After(time.Until(deadline)):
		}
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	pending := map[K]int64{}
	for key := range tests {
		if p := ps.probes[key]; !p.pendingSince.IsZero() && time.Since(p.succeeded) >= probeValidity {
			pending[key] = time.Since(p.pendingSince).Milliseconds()
		}
	}
	return pending
}

// begin returns the attempts that the caller has to wait for.
func (ps *Probes[K]) begin(tests map[K]func() error) (attempts []chan struct{}) {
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
				p.pendingSince = p.began
			}
			go func() { ps.end(p, test()) }()
		}
		if p.done != nil && time.Since(p.succeeded) >= probeValidity {
			attempts = append(attempts, p.done)
		}
	}
	return attempts
}

func (ps *Probes[K]) end(p *probe, err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	close(p.done)
	p.done, p.ended = nil, time.Now()
	if err == nil {
		p.succeeded, p.pendingSince = p.ended, time.Time{}
	}
}

// Touch tests a volume. It durably updates a directory's modification time, which needs no file and no space. It returns only the errors of
// a failed volume, because some file systems do not support these calls. An update that takes longer than limit fails too.
func Touch(dir string, limit time.Duration) error {
	start := time.Now()
	f, err := os.Open(dir)
	if err == nil {
		err = errors.Join(unix.Utimes(dir, nil), f.Sync(), f.Close())
	}
	if errors.Is(err, unix.EIO) || errors.Is(err, unix.EROFS) {
		return err
	}
	if time.Since(start) > limit {
		return os.ErrDeadlineExceeded
	}
	return nil
}
