package vitals

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := make(chan error, 1)
		var probes Probes[int]
		tests := map[int]func() error{1: func() error { return <-results }}
		expect := func(what string, after, want time.Duration) {
			t.Helper()
			time.Sleep(after)
			if got := probes.Pending(tests); got[1] != want.Milliseconds() {
				t.Errorf("%s: got %v, want %v", what, got, want)
			}
		}
		results <- nil
		expect("a success", 0, 0)
		expect("no second attempt", probeInterval/2, 0)
		expect("an old success", time.Hour, probeWait)
		expect("a hung attempt", time.Minute, time.Minute+2*probeWait)
		results <- syscall.EROFS
		expect("a failure", time.Second, time.Minute+time.Second+3*probeWait)
		results <- syscall.EROFS
		expect("an old failure", time.Hour, probeWait)
		results <- nil
		expect("a slow attempt after a recent success", probeInterval, 0)
		results <- nil
	})
}

func TestTouchWrites(t *testing.T) {
	dir, old := t.TempDir(), time.Unix(1e9, 0)
	testkit.Must(t, os.Chtimes(dir, old, old))
	testkit.Must(t, Touch(dir, time.Hour))
	if Touch(dir, time.Nanosecond) == nil {
		t.Error("a write that exceeded its limit counts as a success")
	}
	if info, err := os.Stat(dir); err != nil || !info.ModTime().After(old) {
		t.Errorf("the directory is unchanged: %v", err)
	}
}
