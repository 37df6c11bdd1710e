package backend

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
)

// PanicError is a panic that a corrupt file can cause. It matches [ErrDamaged].
type PanicError struct {
	Value any
	Stack string
}

func (e *PanicError) Error() string { return fmt.Sprintf("%v: panic: %v", ErrDamaged, e.Value) }
func (e *PanicError) Unwrap() error { return ErrDamaged }

// guard runs f, which works on bbolt's memory map, and returns a [PanicError] for the two kinds of panic that corrupt pages cause: a
// memory fault (the kernel could not read the sector, or the file is too short), and a panic raised inside bbolt. Any other panic is a
// bug in f and keeps unwinding. Disks fail independently and bugs do not, so a bug that passed for corruption would take down every
// member at once.
func guard(f func() error) (err error) {
	old := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(old)
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if _, fault := p.(interface{ Addr() uintptr }); !fault && !raisedInBolt() {
			panic(p)
		}
		err = &PanicError{Value: p, Stack: string(debug.Stack())}
	}()
	return f()
}

// raisedInBolt reports, to a deferred function, whether bbolt raised the current panic. The innermost frame of bbolt or of this module
// decides, so a panic in the standard library counts as its caller's, and a panic in one of our callbacks counts as ours.
func raisedInBolt() bool {
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	belowPanic := false
	for {
		frame, more := frames.Next()
		switch {
		case !belowPanic:
			belowPanic = frame.Function == "runtime.gopanic"
		case strings.HasPrefix(frame.Function, "go.etcd.io/bbolt"):
			return true
		case strings.HasPrefix(frame.Function, "github.com/quorumkv/"):
			return false
		}
		if !more {
			return false
		}
	}
}
