// Package timelimit checks claims about speed in tests that run on the real clock.
//
// Such a check fails on a busy machine although the product is correct, so it must not decide whether a change lands. The limits
// are enforced only with the test flag -time-limits, which suites of the release gate set. Every other run logs a limit that was exceeded.
//
// Prefer an assertion about the order of events, or testing/synctest. A generous timeout that only bounds a wait, and a lower
// bound on a duration, are ordinary assertions and do not belong here.
package timelimit

import (
	"flag"
	"time"
)

// Flag is the name of the test flag that enforces the limits.
const Flag = "time-limits"

var enforced = flag.Bool(Flag, false, "fail a test that exceeds a time limit; needs an idle machine")

// T is the part of testing.TB that this package uses.
type T interface {
	Helper()
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
}

// Enforced reports whether an exceeded time limit fails a test.
func Enforced() bool { return *enforced }

// Check fails the test if took exceeds limit and the limits are enforced. what names the operation that was timed.
func Check(t T, what string, took, limit time.Duration) {
	t.Helper()
	switch {
	case took <= limit:
	case Enforced():
		t.Errorf("%s took %v, want at most %v", what, took, limit)
	default:
		t.Logf("%s took %v, above the limit of %v that -%s enforces", what, took, limit, Flag)
	}
}
