package chain

import (
	"errors"
	"fmt"
	"io"
	"time"
)

// Limits say where to stop in a history. Those that are zero do not count.
type Limits struct {
	Revision int64     // the last one that is wanted
	Time     time.Time // nothing that was written later is wanted
	// Written is a revision that was written before Time, even if the backup received it later. See [Journal.WrittenBy].
	// The part of a [Stream] finds it by itself.
	Written int64
}

// ErrEnded means that an intact chain ends before the requested revision.
var ErrEnded = errors.New("the chain ends")

// Part is a history up to a limit.
type Part struct {
	*History
	limits   Limits
	complete int64 // the revision up to which the chain was complete
	late     bool  // a revision has arrived after the limit of time

	End  Record // the last revision that was read, if there was any
	Left Record // the first that the limit of time has left out, if any
}

// Part reads a chain from the revision of its snapshot up to the limits. It fails if the chain does not reach as far as it once did,
// unless that is not wanted.
func (h *History) Part(complete Mark, l Limits) *Part {
	return &Part{History: h, limits: l, complete: complete.Revision}
}

// Read returns the next record, and io.EOF at the end.
func (p *Part) Read() (Record, error) {
	if p.limits.Revision != 0 && p.Last() >= p.limits.Revision {
		return Record{}, p.stop(p.Last())
	}
	r, err := p.History.Next()
	for r.Lease != nil && p.isTooLate(r.Time, p.Last()+1) {
		r, err = p.History.Next()
	}
	switch {
	case errors.Is(err, io.EOF) && p.Last() < p.complete:
		return r, &GapError{Last: p.Last(), Before: p.Damage()}
	case errors.Is(err, io.EOF) && p.limits.Revision != 0:
		return r, fmt.Errorf("%w with revision %d", ErrEnded, p.Last())
	case err != nil:
		return r, err
	case r.Revision != nil && p.isTooLate(r.Time, r.Number()):
		p.Left = r
		return Record{}, p.stop(r.Number() - 1)
	case r.Revision != nil:
		p.End = r
	}
	return r, nil
}

// isTooLate reports whether a revision may have been written after the limit of time.
func (p *Part) isTooLate(received time.Time, revision int64) bool {
	if p.limits.Time.IsZero() || !received.After(p.limits.Time) {
		return false
	}
	if p.stream != nil && !p.late {
		p.limits.Written = p.stream.writtenBy(p.limits.Time)
	}
	p.late = true
	return revision > p.limits.Written
}

// stop ends the part at a limit, after the revision last. It returns io.EOF unless a stream has failed. A missing or changed segment
// after that revision is left to [Stream.Err].
func (p *Part) stop(last int64) error {
	if p.stream != nil {
		p.stream.settle(last, p.limits)
		if err := p.stream.Err(); err != nil && !errors.Is(err, ErrDamaged) {
			return err
		}
	}
	return io.EOF
}
