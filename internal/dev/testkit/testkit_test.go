package testkit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// recorder is a test whose failures do not fail the real test. Fatalf panics.
type recorder struct {
	testing.TB
	name, log string
	failed    bool
}

func (r *recorder) Name() string                    { return r.name }
func (r *recorder) Failed() bool                    { return r.failed }
func (r *recorder) Logf(format string, args ...any) { r.log += fmt.Sprintf(format, args...) }
func (r *recorder) Fatalf(format string, args ...any) {
	r.failed = true
	panic(fmt.Sprintf(format, args...))
}

func recovered(f func()) (value any) {
	defer func() { value = recover() }()
	f()
	return nil
}

func TestSeedsDependOnBaseAndName(t *testing.T) {
	t.Setenv(SeedEnv, "")
	seeds := func(base, name string) []uint64 {
		t.Setenv(BaseEnv, base)
		return slices.Collect(Seeds(&recorder{TB: t, name: name}, 3))
	}
	want := seeds("", "TestA")
	if got := seeds("", "TestA"); len(got) != 3 || !slices.Equal(got, want) {
		t.Errorf("two runs have the seeds %v and %v", want, got)
	}
	if slices.Equal(seeds("commit", "TestA"), want) || slices.Equal(seeds("", "TestB"), want) {
		t.Error("another base or another test has the same seeds")
	}
	t.Setenv(SeedEnv, "17")
	if got := seeds("commit", "TestA"); !slices.Equal(got, []uint64{17}) {
		t.Errorf("the requested seed 17 gives %v", got)
	}
}

func TestFailingSeedIsReported(t *testing.T) {
	t.Setenv(SeedEnv, "")
	for name, fail := range map[string]func(*recorder){
		"error": func(r *recorder) { r.failed = true },
		"panic": func(*recorder) { panic("bug") },
	} {
		r := &recorder{TB: t, name: "TestA/case"}
		var last uint64
		recovered(func() {
			for last = range FixedSeeds(r, 5) {
				if last == 3 {
					fail(r)
				}
			}
		})
		if last != 3 || !strings.Contains(r.log, SeedEnv+"=3 go test") || !strings.HasSuffix(r.log, "-run '^TestA$'") {
			t.Errorf("%s in seed 3: the last seed is %d, and the log is %q", name, last, r.log)
		}
	}
}

func TestEventually(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for after, wantFailure := range map[time.Duration]bool{Timeout - time.Second: false, Timeout + time.Second: true} {
			start := time.Now()
			failure := recovered(func() { Eventually(&recorder{TB: t}, "the event", func() bool { return time.Since(start) >= after }) })
			if (failure != nil) != wantFailure {
				t.Errorf("an event after %v: the failure is %v", after, failure)
			}
		}
	})
}
