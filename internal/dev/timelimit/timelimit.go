// Package timelimit checks claims about speed in tests that run on the real clock.
//
// Such a check fails on a busy machine although the product is correct, so it must not decide whether a change lands. The limits
// are enforced only by "make time-limits", which runs one test at a time. Every other run logs a limit that was exceeded.
//
// Prefer an assertion about the order of events, or testing/synctest. A generous timeout that only bounds a wait, and a lower
// bound on a duration, are ordinary assertions and do not belong here.
package timelimit

import (
	"os"
	"time"
)

// Env is the environment variable that enforces the limits when it is not empty.
const Env = "QUORUMKV_TIME_LIMITS"

// T is the part of testing.TB that this package uses.
type T interface {
	Helper()
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
}

// Enforced reports whether an exceeded time limit fails a test.
func Enforced() bool { return os.Getenv(Env) != "" }

// Check fails the test if took exceeds limit and the limits are enforced. what names the operation that was timed.
func Check(t T, what string, took, limit time.Duration) {
	t.Helper()
	switch {
	case took <= limit:
	case Enforced():
		t.Errorf("%s took %v, want at most %v", what, took, limit)
	default:
		t.Logf("%s took %v, above the limit of %v that %s=1 enforces", what, took, limit, Env)
	}
}
