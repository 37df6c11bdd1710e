package pacing

import "time"

// Minimum is a windowed minimum filter. The lowest recent latency of an operation estimates its cost without queueing.
type Minimum struct{ current, previous, since time.Duration }

// Observe adds a sample. Later calls forget it after one or two periods.
func (m *Minimum) Observe(now, latency, period time.Duration) {
	switch age := now - m.since; {
	case m.since == 0 || age >= 2*period:
		*m = Minimum{latency, latency, now}
	case age >= period:
		*m = Minimum{latency, m.current, now}
	}
	m.current = min(m.current, latency)
}

// Get returns the lowest sample, or 0 before the first.
func (m *Minimum) Get() time.Duration { return min(m.current, m.previous) }
