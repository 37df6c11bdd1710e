package vitals

import (
	"errors"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// WriteTimeout is the time after which a test write is overdue.
	WriteTimeout = 2 * time.Second
	// A volume is tested at most once per writeInterval, and a success counts for writeValidity. A caller waits for at most writeWait, so
	// that a member with a hung volume still reports its status.
	writeInterval = time.Second
	writeValidity = 3 * time.Second
	writeWait     = 100 * time.Millisecond
)

// Volume tests on demand whether a volume accepts writes. Replication does not show that: a follower may write nothing to its data
// directory until it has to save a vote. It is safe for concurrent use.
type Volume struct {
	write func() error

	mu               sync.Mutex
	done             chan struct{} // nil unless a write is in progress
	began, succeeded time.Time     // the last attempt, and the last success
	pendingSince     time.Time     // the first attempt after that success
}

// NewVolume returns the volume of a directory.
func NewVolume(dir string) *Volume { return &Volume{write: func() error { return touch(dir) }} }

// Test reports whether a write has recently succeeded, and otherwise for how long it has been pending.
func (v *Volume) Test() (pending time.Duration, ok bool) {
	if done := v.begin(); done != nil {
		select {
		case <-done:
		case <-time.After(writeWait):
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.pendingSince.IsZero() || time.Since(v.succeeded) < writeValidity {
		return 0, true
	}
	return time.Since(v.pendingSince), false
}

// begin starts a write if one is due, and returns v.done.
func (v *Volume) begin() <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.done != nil || time.Since(v.began) < writeInterval {
		return v.done
	}
	v.done, v.began = make(chan struct{}), time.Now()
	if v.pendingSince.IsZero() {
		v.pendingSince = v.began
	}
	go func() {
		err := v.write()
		v.mu.Lock()
		defer v.mu.Unlock()
		if err == nil {
			v.succeeded, v.pendingSince = time.Now(), time.Time{}
		}
		close(v.done)
		v.done = nil
	}()
	return v.done
}

// touch durably updates a directory's modification time, which needs no file and no space. It returns only the errors of a failed volume,
// because some file systems do not support these calls.
func touch(dir string) error {
	f, err := os.Open(dir)
	if err == nil {
		err = errors.Join(unix.Utimes(dir, nil), f.Sync(), f.Close())
	}
	if errors.Is(err, unix.EIO) || errors.Is(err, unix.EROFS) {
		return err
	}
	return nil
}
