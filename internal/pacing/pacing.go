// Package pacing lets heavy work use the capacity that small requests do not need. Expensive reads, the removal of compacted rows and
// defragmentation run in slices, and ask one [Pacer] after each slice how long to pause.
//
// The signal is pressure, in the sense of Linux's pressure stall information: the share of recent time during which at least one small
// request was overdue. A request is overdue once it has taken much longer than such requests take without heavy work, so the signal covers
// every cause (CPU, disk, garbage collection, the apply lane), and a slow disk or a distant leader is not mistaken for one.
//
// Without pressure, heavy work never pauses. Its share of the time falls linearly as pressure rises, but never below minShare, because the
// delay may have another cause. Decision 13 has the reasons and the rejected alternatives.
//
// Compaction and defragmentation do not pause for the time that they wait for the disk. Instead, they keep each write to about 50 ms.
package pacing

import (
	"math"
	"sync"
	"time"
)

const (
	// minShare is the share of the time that heavy work gets under any pressure.
	minShare = 0.125
	// window is the time constant with which pressure decays.
	window = 500 * time.Millisecond

	// minPause is the shortest pause. Shorter ones are added up, because timers are only accurate to a millisecond.
	minPause = 4 * time.Millisecond
	maxPause = time.Second
	// aftermath is how long heavy work still affects requests after its last slice: responses are sent, and pages are written.
	aftermath = 250 * time.Millisecond
)

// Kind is a class of small requests with a usual latency of its own.
type Kind int

// The kinds of small requests.
const (
	Write Kind = iota // from the append to the WAL until the end of the apply, on every member
	Read              // the wait for a linearizable view
	kinds
)

// Tolerance is the pressure at which a kind of heavy work would stop, if it were not for minShare.
type Tolerance float64

const (
	// ExpensiveRead may use the time in which no small request is overdue, because its client waits too.
	ExpensiveRead Tolerance = 1
	// Maintenance is compaction and defragmentation, whose duration matters less than the latency of clients.
	Maintenance Tolerance = 0.1
)

// Source is the part of a [Pacer] that a Raft node uses. Tests replace it to make maintenance slow.
type Source interface {
	Observe(kind Kind, latency time.Duration)
	Pause(work Tolerance, worked time.Duration) time.Duration
}

// Pacer is safe for concurrent use, and its zero value is ready. Its results depend only on the calls and on its clock, so the simulator
// runs it unchanged.
type Pacer struct {
	// Clock is a monotonic clock. Default: the time since the process started.
	Clock func() time.Duration

	mu         sync.Mutex
	baselines  [kinds]baseline
	pressure   float64       // at stalledAt
	stalledAt  time.Duration // when the last overdue request ended
	heavyUntil time.Duration // latencies before this time say nothing about the baseline
	owed       time.Duration // pauses that were too short to take
}

var processStart = time.Now()

func (p *Pacer) now() time.Duration {
	if p.Clock == nil {
		return time.Since(processStart)
	}
	return p.Clock()
}

// Observe reports a small request that has just ended. It never waits: of concurrent calls one is enough, because the requests overlap.
func (p *Pacer) Observe(kind Kind, latency time.Duration) {
	if !p.mu.TryLock() {
		return
	}
	defer p.mu.Unlock()
	now, usual := p.now(), &p.baselines[kind]
	if now-latency >= p.heavyUntil {
		usual.learn(latency)
		return
	}
	// Time during which several requests were overdue counts once.
	if stall := min(latency-usual.limit(), now-p.stalledAt); stall > 0 {
		p.pressure, p.stalledAt = p.pressureAt(now)+1-decay(stall), now
	}
}

// Pause reports a slice of heavy work that has just ended, and returns how long the caller must wait before the next one. During a long
// slice, a call with 0 keeps the delays from being learned as the baseline.
func (p *Pacer) Pause(work Tolerance, worked time.Duration) (pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now()
	share := max(1-p.pressureAt(now)/float64(work), minShare)
	if p.owed += time.Duration(float64(worked) * (1 - share) / share); p.owed >= minPause {
		pause, p.owed = min(p.owed, maxPause), 0
	}
	// The next slice probably takes as long as this one.
	p.heavyUntil = max(p.heavyUntil, now+pause+min(worked, maxPause)+aftermath)
	return pause
}

// Pressure returns the share of recent time in which heavy work ran and a small request was overdue.
func (p *Pacer) Pressure() float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pressureAt(p.now())
}

func (p *Pacer) pressureAt(now time.Duration) float64 { return p.pressure * decay(now-p.stalledAt) }

func decay(elapsed time.Duration) float64 { return math.Exp(-float64(elapsed) / float64(window)) }
