package program

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// patience is how long further signals are ignored after the first, because programs such as timeout(1) send it twice. After
// that, a signal ends the process, even if the command has not cleaned up yet.
const patience = time.Second

// StopSignal tells a command that the user wants it to end: SIGINT or SIGTERM has come.
type StopSignal struct {
	Ctx    context.Context // ends with the signal
	Got    os.Signal       // set before Ctx ends; nil when Release ended it
	cancel context.CancelFunc
	// Again is closed by a signal that comes patience after the first, or later. If it is nil, such a signal ends the process.
	Again chan struct{}

	released chan struct{} // closed by Release
	watched  chan struct{} // closed when no goroutine waits for signals any more
}

// UntilSignal is for commands that end with the first signal.
func (run *Run) UntilSignal() *StopSignal { return run.watchSignals(nil) }

// UntilSignalOrHangup also ends with SIGHUP, unless nohup(1) ignores it. It is for commands that must delete clear-text files.
func (run *Run) UntilSignalOrHangup() *StopSignal {
	if signal.Ignored(syscall.SIGHUP) {
		return run.UntilSignal()
	}
	return run.watchSignals(nil, syscall.SIGHUP)
}

// UntilAnySignal is for commands that must always clean up. It handles every catchable signal that would end the process, reports a second
// signal with StopSignal.Again, and outlives the reader of the output.
func (run *Run) UntilAnySignal() *StopSignal {
	run.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	signals := abortSignals()
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	return run.watchSignals(make(chan struct{}), signals...)
}

func (run *Run) watchSignals(again chan struct{}, more ...os.Signal) *StopSignal {
	ctx, cancel := context.WithCancel(context.Background())
	s := &StopSignal{Ctx: ctx, cancel: cancel, Again: again, released: make(chan struct{}), watched: make(chan struct{})}
	signals := make(chan os.Signal, 1) // sent by the runtime, which drops what nobody takes
	run.Notify(signals, append(more, os.Interrupt, syscall.SIGTERM)...)
	go func() { // ends with Release
		defer close(s.watched)
		defer signal.Stop(signals)
		select {
		case s.Got = <-signals:
			cancel()
		case <-s.released:
			return
		}
		select {
		case <-time.After(patience):
		case <-s.released:
		}
		if s.Again == nil {
			return
		}
		select { // what came too soon
		case <-signals:
		default:
		}
		select {
		case <-signals:
			close(s.Again)
		case <-s.released:
		}
	}()
	return s
}

// ExitCode is the exit code that shells report for a program that the signal has ended.
func (s *StopSignal) ExitCode() int {
	code := 128
	if number, ok := s.Got.(syscall.Signal); ok {
		code += int(number)
	}
	return code
}

// DieOf ends the process by a signal, as if the program did not handle it: a shell then ends its script, too.
func DieOf(s os.Signal) {
	signal.Reset(s)
	if self, err := os.FindProcess(os.Getpid()); err == nil && self.Signal(s) == nil {
		time.Sleep(patience) // the signal comes long before that
	}
}

// Release ends Ctx, if no signal did, and restores the usual effect of signals.
func (s *StopSignal) Release() {
	close(s.released)
	<-s.watched
	s.cancel()
}
