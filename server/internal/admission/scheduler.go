// Package admission keeps expensive reads from delaying other requests.
//
// Small requests never enter this package's queues. An expensive read states its estimated cost, waits for one of a few slots, and
// pauses after each slice of work. At a pause it sleeps for as long as the member's pacer says, which is not at all unless small requests
// are delayed. It then hands its slot to any read that is ahead of it in the fair [Queue].
//
// A read that holds a slot must not wait without a bound for anything that a client controls, or one slow client would stop all expensive
// reads. It ends, and starts again after the wait.
//
// The queue holds 10,000 reads, or 8 for each MiB of memory if that is fewer. Beyond that, the member rejects the newest read of the client
// with the most queued work.
package admission

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"
)

// ErrOverloaded means that the queue is full, and that the read belongs to the client with the most work in it.
var ErrOverloaded = errors.New("too many expensive reads are waiting")

// Config describes a member to its Scheduler.
type Config struct {
	// Slots is the number of reads that run at a time.
	Slots int
	// MaxReads bounds the reads that run or wait.
	MaxReads int
	// Pause returns how long a slot stays unused after a slice that took so long. If it is nil, reads never sleep.
	Pause func(worked time.Duration) time.Duration
}

// Scheduler decides when expensive reads run. It has no goroutine of its own.
type Scheduler struct {
	cfg Config

	mu      sync.Mutex
	queue   Queue[*Read] // all reads that have not ended
	running int
}

// NewScheduler returns a scheduler without reads.
func NewScheduler(cfg Config) *Scheduler { return &Scheduler{cfg: cfg} }

// Reads returns how many reads hold a slot, and how many wait.
func (s *Scheduler) Reads() (running, waiting int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running, s.queue.Len() - s.running
}

// Start waits until a read of that cost may begin. Any comparable value identifies the client. Unless Start fails, the caller must End
// the read.
func (s *Scheduler) Start(ctx context.Context, client any, cost int64) (*Read, error) {
	r := &Read{scheduler: s, ctx: ctx, left: cost, wake: make(chan error, 1)}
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

// dispatch gives free slots to the first reads that wait. The caller holds s.mu, as for shed.
func (s *Scheduler) dispatch() {
	for i := 0; i < s.queue.Len() && s.running < s.cfg.Slots; i++ {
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
			s.queue.Withdraw(r.entry, r.left)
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
	left      int64      // of the cost, that no slice has reported
	state     state      // guarded by scheduler.mu
}

// Pause ends a slice that did so much work, in the units of the cost, and returns when the next slice may begin. It fails when the
// read's context ends.
func (r *Read) Pause(work int64) error { return r.yield(r.charge(work)) }

// Wait is Pause for a read that cannot begin yet. The read keeps its place in the queue, and waits for at least that long.
func (r *Read) Wait(least time.Duration) error { return r.yield(max(least, r.charge(0))) }

// Preempts reports whether another read is paused. That read may need this one's slot before it releases its memory.
func (r *Read) Preempts() bool {
	s := r.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.queue.Len() {
		if s.queue.At(i).Value.state == paused {
			return true
		}
	}
	return false
}

func (r *Read) yield(delay time.Duration) error {
	if delay > 0 {
		select { // with the slot, or another read would use the time
		case <-time.After(delay):
		case <-r.ctx.Done():
		}
	} else {
		runtime.Gosched() // Go would preempt the read only after 10 ms
	}
	if err := r.ctx.Err(); err != nil {
		return err
	}
	r.become(paused)
	return r.awaitSlot()
}

// End releases the read's slot after the pause that its last slice owes. The caller does not wait for that.
func (r *Read) End() {
	last := max(r.left, 0) // without this, reads of a single slice would not advance the queue's virtual time
	if r.ctx.Err() != nil {
		last = 0
	}
	if delay := r.charge(last); delay > 0 {
		time.AfterFunc(delay, func() { r.become(ended) })
		return
	}
	r.become(ended)
}

// charge accounts for the current slice, and returns the pause that must follow it.
func (r *Read) charge(work int64) time.Duration {
	s := r.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue.Served(work)
	r.left -= work
	if r.state != running || s.cfg.Pause == nil || r.ctx.Err() != nil {
		return 0
	}
	return s.cfg.Pause(time.Since(r.since))
}

func (r *Read) become(next state) {
	s := r.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.state == running {
		s.running--
	}
	if r.state = next; next == ended {
		s.queue.Withdraw(r.entry, max(r.left, 0))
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
