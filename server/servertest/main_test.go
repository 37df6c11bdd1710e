package servertest_test

import (
	"fmt"
	"slices"
	"testing"

	"go.uber.org/goleak"
)

// TestMain fails when a goroutine is left once all tests have passed.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeT stands in for *testing.T in examples, and in tests of failures. Fatalf and Errorf panic with the message.
type fakeT struct {
	cleanups []func()
	failed   bool
	log      string
}

func (t *fakeT) Helper()                           {}
func (t *fakeT) Cleanup(f func())                  { t.cleanups = append(t.cleanups, f) }
func (t *fakeT) Failed() bool                      { return t.failed }
func (t *fakeT) Logf(format string, args ...any)   { t.log += fmt.Sprintf(format, args...) }
func (t *fakeT) Errorf(format string, args ...any) { t.Fatalf(format, args...) }

func (t *fakeT) Fatalf(format string, args ...any) {
	t.failed = true
	panic(fmt.Sprintf(format, args...))
}

func (t *fakeT) finish() {
	for _, f := range slices.Backward(t.cleanups) {
		f()
	}
}
