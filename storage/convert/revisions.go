package convert

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// Revisions says with which revision a restored cluster begins.
//
// A restore goes back in time, and clients may know revisions that are lost now. If the same numbers were issued again, a watch from
// one of them would miss events, and a compare of a mod revision could succeed against another write. So by default the cluster begins
// at a clock value that grows faster than a cluster issues revisions: 100,000 a second since 2025. That is above every revision of the
// old cluster, even if the old cluster came from a restore of the same file. The history before is compacted, which ends old watches.
//
// The value stays below [MaxExactRevision]. Earlier builds used microseconds since 1970, which has 16 digits. Revisions cannot go
// down, so a cluster that is known to have such revisions is restored by that clock again.
type Revisions struct {
	// Now is the time of the restore.
	Now time.Time
	// Issued is the highest revision that the old cluster is known to have issued, if that is above the restored one.
	Issued int64
	// Bump, unless it is 0, is added to the newest revision of the file instead.
	Bump int64
	// Exact keeps revision and history as they are.
	Exact bool
}

// MaxExactRevision is the highest revision with 14 digits. Lua and its JSON encoder round longer numbers.
const MaxExactRevision = 1e14 - 1

const (
	// tickMicros is the unit of the clock, and epochTicks is 2025-01-01T00:00:00Z in that unit since 1970.
	tickMicros = 10
	epochTicks = 1_735_689_600 * 1_000_000 / tickMicros
	// lastTick, in the year 2053, leaves room for 10^13 revisions. A later time is taken for a wrong clock.
	lastTick = 9e13

	// leap is the least that is added to the newest revision if the clock cannot be used. Up to leapPeriod ticks (11 days) are added to
	// that, so that two restores of one file still begin at different revisions.
	leap       = 1_000_000_000
	leapPeriod = 100_000_000_000
)

// maxRevision leaves room for more revisions than a cluster can make.
const maxRevision = math.MaxInt64 / 2

// ErrTooHigh says that the new revision would leave no room for more.
var ErrTooHigh = errors.New("the revision would be too high")

// RaiseRevision returns the revision at which a restore would begin, for a recovery whose data ends at newest. The warning is empty unless
// the clock could not be used.
func RaiseRevision(newest int64, now time.Time) (revision int64, warning string, err error) {
	r := Revisions{Now: now}
	if revision, err = r.after(newest); err == nil && r.guesses(newest) {
		warning = fmt.Sprintf("this machine's clock (%s) gives no revision above the member's: the clock is wrong, or an earlier restore or "+
			"recovery began ahead of it. If the old cluster got past revision %d, restart every client", now.UTC().Format(time.RFC3339), revision)
	}
	return revision, warning, err
}

// after returns the first revision of a cluster that is made of a file with this one.
func (r Revisions) after(newest int64) (int64, error) {
	switch {
	case r.Exact:
		return newest, nil
	case max(newest, r.Issued) > maxRevision || r.Bump < 0 || r.Bump > maxRevision-newest:
		return 0, ErrTooHigh
	case r.Bump > 0:
		return newest + r.Bump, nil
	}
	if next, ok := r.byClock(newest); ok {
		return next, nil
	}
	ticks := r.Now.UnixMicro() / tickMicros
	return max(newest, r.Issued) + leap + (ticks%leapPeriod+leapPeriod)%leapPeriod, nil
}

// byClock returns the clock value, and whether the restore can begin there.
func (r Revisions) byClock(newest int64) (next int64, ok bool) {
	issued := max(newest, r.Issued)
	ticks := r.Now.UnixMicro()/tickMicros - epochTicks
	if next = ticks; issued > MaxExactRevision {
		next = r.Now.UnixMicro()
	}
	return next, next > issued && ticks <= lastTick
}

// guesses reports whether the default revision has to be chosen without the clock.
func (r Revisions) guesses(newest int64) bool {
	_, ok := r.byClock(newest)
	return !ok && !r.Exact && r.Bump == 0
}
