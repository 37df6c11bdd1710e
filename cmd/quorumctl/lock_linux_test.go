package main

import (
	"bytes"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// These tests send real signals to the test process, so they must not run in parallel with others.

// runLocked runs a script under a lock. Its `read line <&3` returns once quorumctl prints a warning, or after a timeout.
func runLocked(t *testing.T, script string) (code int, warnings string) {
	f := fakeserver.Start(t)
	t.Chdir(t.TempDir())
	testkit.Must(t, syscall.Mkfifo("gate", 0o600))
	gate, err := os.OpenFile("gate", os.O_RDWR, 0)
	testkit.Must(t, err)
	t.Cleanup(func() { gate.Close() })
	defer time.AfterFunc(testkit.Timeout/4, func() { gate.Close() }).Stop()
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	testkit.Must(t, err)
	defer null.Close()
	var stderr bytes.Buffer
	a := newApp(strings.NewReader(""), null, null, []string{"PATH=/usr/bin:/bin"})
	a.Stderr = &firstWrite{w: &stderr, then: func() { gate.Close() }}
	code = a.run([]string{"--endpoints", f.Address, "lock", "nightly", "--", "sh", "-c", "exec 3<gate; " + script})
	return code, stderr.String()
}

func TestLockAndLeftoverProcess(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		waits  bool
	}{
		"signal":     {`trap "exit 0" TERM; (kill -TERM $PPID; read line <&3; echo >done) & wait`, true},
		"daemon":     {`mkfifo ready; setsid sh -c 'echo >ready; read line <&3 && echo >done' & read line <ready`, false},
		"background": {`(read line <&3; echo >done) &`, true},
	} {
		t.Run(name, func(t *testing.T) {
			code, warnings := runLocked(t, c.script)
			_, notDone := os.Stat("done")
			if hasWaited, hasWarned := notDone == nil, warnings != ""; code != 0 || hasWaited != c.waits || hasWarned != c.waits {
				t.Errorf("exit code %d, has waited: %v\n%s", code, hasWaited, warnings)
			}
		})
	}
}

// SIGINT comes first, and is not forwarded. The test catches both signals too, so that it survives if quorumctl does not.
func TestLockForwardsALaterTermination(t *testing.T) {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	defer signal.Stop(signals)
	go func() {
		select {
		case <-signals:
			_ = syscall.Kill(os.Getpid(), syscall.SIGTERM) // the exit code shows a failure
		case <-t.Context().Done():
		}
	}()
	if code, warnings := runLocked(t, `trap "exit 9" TERM; (kill -INT $PPID; read line <&3) & wait`); code != 9 {
		t.Errorf("exit code %d, want 9\n%s", code, warnings)
	}
}
