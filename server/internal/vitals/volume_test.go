package vitals

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := make(chan error, 1)
		v := &Volume{write: func() error { return <-results }}
		expect := func(what string, after, want time.Duration) {
			t.Helper()
			time.Sleep(after)
			if pending, ok := v.Test(); pending != want || ok != (want == 0) {
				t.Errorf("%s: got %v and %t, want %v", what, pending, ok, want)
			}
		}
		results <- nil
		expect("a working volume", 0, 0)
		expect("no second write", writeInterval/2, 0)
		expect("an old success", time.Hour, writeWait)
		expect("a hung write", time.Minute, time.Minute+2*writeWait)
		results <- syscall.EROFS
		expect("a failed write", time.Minute, 2*time.Minute+3*writeWait)
		results <- nil
		expect("a slow write after a recent success", writeInterval, 0)
		results <- nil
	})
}

func TestTouchWrites(t *testing.T) {
	dir, old := t.TempDir(), time.Unix(1e9, 0)
	testkit.Must(t, os.Chtimes(dir, old, old))
	testkit.Must(t, touch(dir))
	if info, err := os.Stat(dir); err != nil || !info.ModTime().After(old) {
		t.Errorf("the directory is unchanged: %v", err)
	}
}
