package testkit

import (
	"flag"
	"testing"
)

// SetFlag sets a flag of the test binary until the test ends. Like t.Setenv, it must not be used in a parallel test.
func SetFlag(t testing.TB, name, value string) {
	t.Helper()
	previous := flag.Lookup(name).Value.String()
	Must(t, flag.Set(name, value))
	t.Cleanup(func() { Must(t, flag.Set(name, previous)) })
}
