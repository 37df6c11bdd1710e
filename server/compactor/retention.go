package compactor

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
)

// Modes are the values of --auto-compaction-mode.
const (
	ModePeriodic = "periodic"
	ModeRevision = "revision"
)

// Retention is the history that stays: that of a period, or so many revisions. The zero value keeps everything.
type Retention struct {
	Period    time.Duration
	Revisions int64
}

// ParseRetention reads --auto-compaction-retention in the forms of etcd. In the mode ModePeriodic a bare number counts hours.
func ParseRetention(mode, text string) (Retention, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	number := err == nil && n >= 0
	if mode == ModeRevision {
		if number {
			return Retention{Revisions: n}, nil
		}
		if d, err := time.ParseDuration(text); err == nil && d == 0 {
			return Retention{}, nil
		}
		return Retention{}, errors.New("with --auto-compaction-mode=revision, expected a number of revisions, such as 1000")
	}
	if number && n <= int64(math.MaxInt64/time.Hour) {
		return Retention{Period: time.Duration(n) * time.Hour}, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return Retention{Period: d}, nil
	}
	return Retention{}, errors.New("expected a number of hours, such as 1, or a duration, such as 30m")
}

// None reports whether everything is kept.
func (r Retention) None() bool { return r == Retention{} }

func (r Retention) String() string {
	switch {
	case r.Revisions > 0:
		return fmt.Sprintf("%d revisions", r.Revisions)
	case r.Period > 0:
		return r.Period.String()
	}
	return "everything"
}
