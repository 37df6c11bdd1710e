package locks

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/sys/reaper"
)

const (
	// repeatWindow is the time in which a second SIGTERM is not forwarded, because programs such as timeout(1) send it twice.
	repeatWindow = time.Second
	// signalDelay is how long a signal is awaited if the command leaves processes behind. A signal to the whole process group, such as
	// Ctrl-C, can end the command before this process sees it.
	signalDelay = 100 * time.Millisecond
)

// job is a command that runs under a lock, together with its descendants.
type job struct {
	words []string // empty if the lock has no command

	signals     chan os.Signal
	brokenPipes chan os.Signal // never read: a write to a closed connection causes SIGPIPE too
	signaled    bool
	forwarded   time.Time // when SIGTERM was last forwarded
}

func newJob(words []string) *job {
	return &job{words: words, signals: make(chan os.Signal, 16), brokenPipes: make(chan os.Signal, 1)}
}

// restoreSignals lets signals end the process again.
func (j *job) restoreSignals() {
	signal.Stop(j.signals)
	signal.Stop(j.brokenPipes)
}

// run returns when the lock may be released: once the command has ended, and after a signal also its descendants. Without a signal, a
// process that the command leaves behind is taken for a daemon. No signal that can be caught ends this process until restoreSignals.
// lost is closed when the lease has expired.
func (j *job) run(run *program.Run, cmd *exec.Cmd, stop *program.StopSignal, lost <-chan struct{}) error {
	signal.Notify(j.signals, endingSignals()...)
	signal.Notify(j.brokenPipes, syscall.SIGPIPE)
	descendants, err := reaper.Start()
	defer descendants.Stop()
	if err != nil {
		run.Warnf("after a signal, the lock will be released without waiting for the command's child processes: %v", err)
	}
	if err := cmd.Start(); err != nil {
		return exit.Errorf(exit.Failure, "%w", err).Hint("the command is %q; nothing was run", j.words[0])
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	stopped := stop.Ctx.Done() // for a signal that came before the call of Notify
	var result error
	for running := true; running || descendants.HasOrphans(); {
		select {
		case <-stopped:
			stopped = nil
			j.receive(stop.Got, cmd)
		case s := <-j.signals:
			j.receive(s, cmd)
		case <-lost:
			lost = nil
			run.Warnf("the lock was lost because its lease could not be renewed; the command is still running")
		case <-descendants.Exits:
			descendants.Reap(cmd.Process.Pid)
		case err := <-ended:
			running, result = false, commandFailure(err)
			if !descendants.HasOrphans() || !j.awaitSignal() {
				return result
			}
			run.Warnf("the command has ended, but processes that it started are still running; the lock is held until they end")
		}
	}
	return result
}

// receive notes a signal. A terminal sends its signals to the command too. A SIGTERM reaches only this process, so it is forwarded.
func (j *job) receive(s os.Signal, cmd *exec.Cmd) {
	j.signaled = true
	if s == syscall.SIGTERM && time.Since(j.forwarded) > repeatWindow {
		j.forwarded = time.Now()
		_ = cmd.Process.Signal(s) // fails if the command has ended
	}
}

// awaitSignal reports whether a signal has come, or comes within signalDelay.
func (j *job) awaitSignal() bool {
	if j.signaled {
		return true
	}
	select {
	case <-j.signals:
		return true
	case <-time.After(signalDelay):
		return len(j.signals) > 0
	}
}
