package locks

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/sys/reaper"
)

const (
	// repeatWindow is the time in which a second SIGTERM is not forwarded, because programs such as timeout(1) send it twice.
	repeatWindow = time.Second
	// pollInterval is the time between checks of the processes that the command has left behind. The first check waits too, because a
	// signal to the whole process group, such as Ctrl-C, can end the command before this process sees it.
	pollInterval = 100 * time.Millisecond
)

// job is a command that runs under a lock, together with its descendants.
type job struct {
	words []string // empty if the lock has no command

	signals     chan os.Signal
	brokenPipes chan os.Signal // never read: a write to a closed connection causes SIGPIPE too
	signaled    bool           // this process has got a signal, or the command has died of one
	forwarded   time.Time      // when SIGTERM was last forwarded
}

func newJob(words []string) *job {
	return &job{words: words, signals: make(chan os.Signal, 16), brokenPipes: make(chan os.Signal, 1)}
}

// restoreSignals lets signals end the process again.
func (j *job) restoreSignals() {
	signal.Stop(j.signals)
	signal.Stop(j.brokenPipes)
}

// run returns when the lock may be released: once the command and its descendants have ended. It does not wait for daemons, except after
// a signal. No signal that can be caught ends this process until restoreSignals.
func (j *job) run(run *program.Run, cmd *exec.Cmd, stop *program.StopSignal, lease *renewer) error {
	signal.Notify(j.signals, endingSignals()...)
	signal.Notify(j.brokenPipes, syscall.SIGPIPE)
	descendants, err := reaper.Start()
	defer descendants.Stop()
	if err != nil {
		run.Warnf("the lock will be released without waiting for the command's child processes: %v", err)
	}
	if err := cmd.Start(); err != nil {
		return exit.Errorf(exit.Failure, "%w", err).Hint("the command is %q; nothing was run", j.words[0])
	}
	ctx, cancel := context.WithCancel(context.Background())
	var stopping sync.WaitGroup // runs beside the loop below, which can block in a warning
	stopping.Go(func() { stopWithLease(ctx, lease, func(s syscall.Signal) { descendants.Signal(cmd.Process, s) }) })
	defer stopping.Wait()
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	stopped := stop.Ctx.Done() // for a signal that came before the call of Notify
	warn := sync.OnceFunc(func() {
		run.Warnf("the command has ended, but processes that it started are still running; the lock is held until they end\n" +
			"Hint: to leave a daemon behind, start it with setsid")
	})
	var poll <-chan time.Time
	var result error
	for running := true; running || descendants.HasOrphans(); {
		select {
		case <-stopped:
			stopped = nil
			j.receive(stop.Got, cmd)
		case s := <-j.signals:
			j.receive(s, cmd)
		case <-descendants.Exits:
			descendants.Reap(cmd.Process.Pid)
		case err := <-ended:
			running, result, poll = false, commandFailure(err), time.Tick(pollInterval)
			j.signaled = j.signaled || cmd.ProcessState.ExitCode() < 0
		case <-poll:
			if lease.isLost() || len(j.signals) > 0 {
				continue
			}
			if !j.signaled && descendants.OnlyDaemons() {
				return result
			}
			warn()
		}
	}
	return result
}

// stopWithLease sends SIGTERM when a lease is lost, and SIGKILL when it expires. It repeats SIGKILL until ctx ends, because a process may
// just have forked.
func stopWithLease(ctx context.Context, lease *renewer, send func(syscall.Signal)) {
	select {
	case <-ctx.Done():
		return
	case <-lease.lost.Done():
	}
	send(syscall.SIGTERM)
	select {
	case <-ctx.Done():
	case <-lease.expired.Done():
	}
	for pause := time.Millisecond; ctx.Err() == nil; pause = min(2*pause, time.Second) {
		send(syscall.SIGKILL)
		time.Sleep(pause)
	}
}

// receive notes a signal. A terminal sends its signals to the command too. A SIGTERM reaches only this process, so it is forwarded.
func (j *job) receive(s os.Signal, cmd *exec.Cmd) {
	j.signaled = true
	if s == syscall.SIGTERM && time.Since(j.forwarded) > repeatWindow {
		j.forwarded = time.Now()
		_ = cmd.Process.Signal(s) // fails if the command has ended
	}
}
