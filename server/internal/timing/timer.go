// Package timing records where the time of a client request goes. The slow-request log and tracing both report this record.
//
// A [Timer] works like a stopwatch with laps: each lap assigns the time since the previous lap to a phase, so the phases add up to the
// request's duration. Most laps end at timestamps that the node has taken once per batch.
package timing

import (
	"context"
	"encoding/json"
	"time"
)

// Phase is one thing that a request spends time on.
type Phase int

// The phases. docs/slow-requests.md defines them for users.
const (
	Queue  Phase = iota // waiting for memory, CPU, the loop, or the apply of earlier entries
	Quorum              // waiting for a leader, or for responses from other members
	WAL                 // waiting for this member's WAL
	Apply               // executing the write, or reading the keys
	Send                // sending a large response
	Other               // everything else
	phaseCount
)

var phaseNames = [phaseCount]string{Queue: "queue", Quorum: "quorum", WAL: "wal-sync", Apply: "apply", Send: "send", Other: "other"}

func (p Phase) String() string { return phaseNames[p] }

// Phases has the time that a request spent in each [Phase].
type Phases [phaseCount]time.Duration

// MarshalJSON encodes the phases as an object of nanoseconds by name.
func (p Phases) MarshalJSON() ([]byte, error) {
	byName := make(map[string]time.Duration, len(p))
	for phase, d := range p {
		byName[phaseNames[phase]] = d
	}
	return json.Marshal(byName)
}

// Interval is an uninterrupted time in one phase.
type Interval struct {
	Phase      Phase
	Start, End time.Time
}

// maxIntervals bounds the intervals that are kept of one request. A large read alternates between two phases many times.
const maxIntervals = 32

// Timer measures one request. It is also the request's context, which saves an allocation. Only one goroutine at a time may call the
// methods that measure. On a nil Timer, Lap, Enter and Waited do nothing.
type Timer struct {
	context.Context

	start     time.Time
	elapsed   time.Duration // at the last lap
	current   Phase
	phases    Phases
	intervals *[]Interval // nil unless they are kept
}

type timerKey struct{}

// Start begins to measure a request, in the phase Other.
func Start(ctx context.Context) *Timer {
	return &Timer{Context: ctx, start: time.Now(), current: Other}
}

// KeepIntervals makes the timer record when each phase begins and ends, from now on.
func (t *Timer) KeepIntervals() { t.intervals = new([]Interval) }

// Of returns the timer of the request that ctx belongs to, or nil.
func Of(ctx context.Context) *Timer {
	t, _ := ctx.Value(timerKey{}).(*Timer)
	return t
}

// Value implements [context.Context].
func (t *Timer) Value(key any) any {
	if key == (timerKey{}) {
		return t
	}
	return t.Context.Value(key)
}

// Lap assigns the time from the previous lap until end to a phase. It does nothing if end is not after the previous lap.
func (t *Timer) Lap(p Phase, end time.Time) {
	if t != nil {
		t.lap(p, end.Sub(t.start))
	}
}

func (t *Timer) lap(p Phase, elapsed time.Duration) {
	if elapsed <= t.elapsed {
		return
	}
	if t.intervals != nil {
		t.keep(Interval{p, t.start.Add(t.elapsed), t.start.Add(elapsed)})
	}
	t.phases[p] += elapsed - t.elapsed
	t.elapsed = elapsed
}

func (t *Timer) keep(next Interval) {
	list := *t.intervals
	if n := len(list); n > 0 && list[n-1].Phase == next.Phase && list[n-1].End.Equal(next.Start) {
		list[n-1].End = next.End
	} else if n < maxIntervals {
		*t.intervals = append(list, next)
	}
}

// Enter names the phase that gets the time since the last lap when Waited or Stop is called. It does not read the clock.
func (t *Timer) Enter(p Phase) {
	if t != nil {
		t.current = p
	}
}

// Waited counts time.Since(since) as phase p instead of the current phase.
func (t *Timer) Waited(p Phase, since time.Time) {
	if t != nil {
		t.Lap(t.current, since)
		t.lap(p, time.Since(t.start))
	}
}

// Stop assigns the time since the last lap to the phase that was entered last. Further laps may follow.
func (t *Timer) Stop() { t.lap(t.current, time.Since(t.start)) }

// Started returns when the request began.
func (t *Timer) Started() time.Time { return t.start }

// Elapsed returns the time until the last lap, which is the sum of the phases.
func (t *Timer) Elapsed() time.Duration { return t.elapsed }

// Phases returns the time in each phase so far.
func (t *Timer) Phases() Phases { return t.phases }

// Intervals returns the first intervals in order, or nil if they are not kept.
func (t *Timer) Intervals() []Interval {
	if t.intervals == nil {
		return nil
	}
	return *t.intervals
}
