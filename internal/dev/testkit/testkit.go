// Package testkit has the helpers that the tests of all packages share: seeds, sizes, waits and access to the source tree.
package testkit

import (
	"testing"
	"time"
)

// Timeout bounds a wait for something that must happen. It is long enough for an overloaded machine, so reaching it indicates a hang.
const Timeout = 2 * time.Minute

// Must fails the test at once if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Size returns short when the tests run with -short, as in "make test", and full otherwise.
func Size[N any](short, full N) N {
	if testing.Short() {
		return short
	}
	return full
}

// SkipIfShort leaves a test out of the runs with -short, such as "make test". The reason says what makes the test expensive.
func SkipIfShort(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("%s, so -short omits it", reason)
	}
}

// Eventually polls until holds returns true, and fails the test after [Timeout]. Use it only if there is no event to wait for.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	start := time.Now()
	for !holds() {
		waited := time.Since(start)
		if waited > Timeout {
			t.Fatalf("timed out after %v waiting for: %s", Timeout, what)
		}
		time.Sleep(min(time.Millisecond+waited/10, 50*time.Millisecond))
	}
}
