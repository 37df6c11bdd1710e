// Package admission keeps expensive reads from delaying other requests.
//
// Small requests never enter this package's queues. An expensive read states its estimated cost, waits for one of a few slots, and
// pauses after each slice of work. At a pause it hands its slot to a read that is ahead of it in the fair [Queue], and it sleeps if
// expensive reads have used more than their share of the CPU. That share shrinks while the machine is short of CPU. It is limited only
// while the member has other work, so a member that serves nothing but lists serves them at full speed.
//
// A read that holds a slot must not wait for anything that a client controls, or one slow client would stop all expensive reads.
// It ends, and starts again after the wait.
package admission

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// quietAfter is how long after the last other work the limits are lifted.
const quietAfter = 250 * time.Millisecond

// ErrOverloaded means that the queue is full, and that the read belongs to the client with the most work in it.
var ErrOverloaded = errors.New("too many expensive reads are waiting")

// Config describes a member to its Scheduler.
type Config struct {
	// Processors is the number of CPUs that the process may use.
	Processors int
	// MaxReads bounds the reads that run or wait.
	MaxReads int
	// Applied returns the member's applied index. Writes count as other work, whichever member their client uses. If it is nil,
	// the scheduler ignores other work, and always runs one read for each processor.
	Applied func() uint64
}

// Scheduler decides when expensive reads run. It has no goroutine of its own.
type Scheduler struct {
	cfg      Config
	sleep    func(time.Duration) // time.Sleep, except in tests
	sawSmall atomic.Bool

	mu          sync.Mutex
	cpu         *cpuShare
	queue       Queue[*Read] // all reads that have not ended
	running     int
	lastApplied uint64
	busyUntil   time.Time
}

// NewScheduler returns a scheduler without reads.
func NewScheduler(cfg Config) *Scheduler {
	return &Scheduler{cfg: cfg, sleep: time.Sleep, cpu: newCPUShare(cfg.Processors)}
}

// NoteSmallRequest records that the member has other work than expensive reads. It is cheap enough for every request.
func (s *Scheduler) NoteSmallRequest() {
	if !s.sawSmall.Load() {
		s.sawSmall.Store(true)
	}
}

// Reads returns how many reads hold a slot, and how many wait.
func (s *Scheduler) Reads() (running, waiting int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running, s.queue.Len() - s.running
}

// Start waits until a read of that cost may begin. Any comparable value identifies the client. Unless Start fails, the caller must End
// the read.
func (s *Scheduler) Start(ctx context.Context, client any, cost int64) (*Read, error) {
	r := &Read{scheduler: s, ctx: ctx, wake: make(chan error, 1)}
	s.mu.Lock()
	r.entry = s.queue.Add(client, cost, r)
	s.dispatch()
	s.shed()
	s.mu.Unlock()
	if err := r.awaitSlot(); err != nil {
		r.become(ended)
		return nil, err
	}
	return r, nil
}

// throttle sleeps, and reports the delay of the wakeup to the CPU share.
func (s *Scheduler) throttle(delay time.Duration) {
	due := time.Now().Add(delay)
	s.sleep(delay)
	late := time.Since(due)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cpu.adapt(late)
}

// busy reports whether the member had other work recently. The caller holds s.mu, as for dispatch and shed.
func (s *Scheduler) busy() bool {
	if s.cfg.Applied == nil {
		return false
	}
	now := time.Now()
	if applied := s.cfg.Applied(); s.sawSmall.Swap(false) || applied != s.lastApplied {
		s.lastApplied, s.busyUntil = applied, now.Add(quietAfter)
	}
	return now.Before(s.busyUntil)
}

// dispatch gives free slots to the first reads that wait.
func (s *Scheduler) dispatch() {
	slots := s.cfg.Processors
	if s.busy() {
		slots = int(math.Ceil(maxShare * float64(slots)))
	}
	for i := 0; i < s.queue.Len() && s.running < slots; i++ {
		if r := s.queue.At(i).Value; r.state == queued || r.state == paused {
			r.state = running
			s.running++
			r.wake <- nil
		}
	}
}

// shed rejects the last read that has not begun if the queue is too long.
func (s *Scheduler) shed() {
	for i := s.queue.Len() - 1; i >= 0 && s.queue.Len() > s.cfg.MaxReads; i-- {
		if r := s.queue.At(i).Value; r.state == queued {
			r.state = ended
			s.queue.Remove(r.entry)
			r.wake <- ErrOverloaded
		}
	}
}

type state uint8

const (
	queued  state = iota // waits for its first slot
	running              // holds a slot
	paused               // waits for a slot between two slices
	ended
)

// Read is an expensive read that has begun. One goroutine calls its methods.
type Read struct {
	scheduler *Scheduler
	ctx       context.Context
	entry     *Entry[*Read]
	wake      chan error // receives once each time the read stops waiting
	since     time.Time  // when the current slice began
	state     state      // guarded by scheduler.mu
}

// Pause ends a slice that did so much work, in the units of the cost, and returns when the next slice may begin. It fails when the
// read's context ends.
func (r *Read) Pause(work int64) error {
	if delay := r.charge(work); delay > 0 {
		r.scheduler.throttle(delay) // with the slot, or another read would use the time
	} else {
		runtime.Gosched() // Go would preempt the read only after 10 ms
	}
	if err := r.ctx.Err(); err != nil {
		return err
	}
	r.become(paused)
	return r.awaitSlot()
}

// End releases the read's slot. The next read sleeps for what its last slice owes.
func (r *Read) End() {
	r.charge(0)
	r.become(ended)
}

// charge accounts for the current slice, and returns how long expensive reads must sleep to stay within their share.
func (r *Read) charge(work int64) time.Duration {
	s := r.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.Served(work)
	if r.state != running || !s.busy() {
		return 0
	}
	return s.cpu.charge(time.Since(r.since))
}

func (r *Read) become(next state) {
	s := r.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.state == running {
		s.running--
	}
	if r.state = next; next == ended {
		s.queue.Remove(r.entry)
	}
	s.dispatch()
}

func (r *Read) awaitSlot() error {
	select {
	case err := <-r.wake:
		r.since = time.Now()
		return err
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}
