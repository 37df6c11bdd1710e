package locks

import (
	"context"
	"errors"
	"fmt"
	"os/exec"

	"github.com/spf13/cobra"

	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

const lockHelp = `Acquire a named distributed lock, waiting until it is available.

With a command, the lock is held while the command runs, and quorumctl exits with the command's exit code. Put --
before a command that has flags of its own. The command gets these environment variables:
  ETCD_LOCK_KEY    the key that represents the lock
  ETCD_LOCK_REV    the revision at which the lock was acquired

The lock is held until the command and all processes that it started have ended. The exception is a daemon, which
is a process in a new session, as after setsid: it is waited for only after a signal. quorumctl forwards SIGTERM to
the command, and only SIGKILL ends quorumctl itself.

The lock is tied to a lease with a TTL of --ttl seconds, which quorumctl keeps alive. If no renewal succeeds for 80%
of the TTL, the command and all its processes get SIGTERM. They get SIGKILL just before the lease can expire, and
quorumctl exits with 1. List all members in --endpoints, so that the command outlasts the failure of one. If
quorumctl is still waiting for the lock, it warns and queues again.

quorumctl cannot stop the command while it is itself suspended or killed, nor signal processes of other users. On
systems other than Linux, it waits for and stops only the command itself. On Windows, there is no SIGTERM, and
closing the console ends quorumctl.

Without a command, quorumctl prints the lock's key and holds the lock until it is interrupted.`

func newLock(run *program.Run) *cobra.Command {
	ttl := 10
	cmd := &cobra.Command{
		Use:   "lock [options] <lockname> [command [argument...]]",
		Short: "Acquire a lock, and optionally run a command while holding it",
		Long:  lockHelp,
		Example: `  quorumctl lock nightly -- echo "nobody else does this now"
  quorumctl lock nightly --ttl 60`,
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return nil, cobra.ShellCompDirectiveDefault
		},
	}
	cmd.SetFlagErrorFunc(lockFlagError)
	cmd.Flags().IntVar(&ttl, "ttl", ttl, "TTL of the lock's lease in seconds; the lock is released if it is not renewed for that long")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return exit.Errorf(exit.BadArgs, "lock takes a lock name argument and an optional command to execute").
				Hint("for example: quorumctl lock nightly -- pg_dump inventory")
		}
		printer, s, err := connection.Open(run, cmd, output.NewKV)
		if err != nil {
			return err
		}
		defer s.Close()
		if ttl <= 0 {
			run.Warnf("--ttl is %d; allowed: a positive number of seconds. Using %d", ttl, defaultTTL)
			ttl = defaultTTL
		}
		stop := run.UntilSignal()
		defer stop.Release()
		job := newJob(args[1:])
		defer job.restoreSignals() // only after the lock is released
		var lock *concurrency.Mutex
		claim, err := queue(stop.Ctx, run, s, ttl, func(ctx context.Context, owner *concurrency.Session) error {
			lock = concurrency.NewMutex(owner, args[0])
			return lock.Lock(ctx)
		})
		if err != nil {
			return err
		}
		defer claim.release()
		return hold(run, s, claim, lock, job, printer, stop)
	}
	return cmd
}

// lockFlagError adds a hint to the error of a flag that may have been meant for the command to run.
func lockFlagError(cmd *cobra.Command, err error) error {
	err = program.FlagError(cmd, err)
	var f *exit.Error
	if errors.As(err, &f) && cmd.Flags().NArg() > 1 {
		return f.Hint("a command with flags of its own needs -- before it: %s lock%s %s -- %s ...", program.Invocation(cmd), program.OwnFlags(cmd),
			shellword.Quote(cmd.Flags().Arg(0)), shellword.Quote(cmd.Flags().Arg(1)))
	}
	return err
}

// hold keeps the lock until the command has run or, without one, until the user has enough.
func hold(run *program.Run, s *connection.Session, claim *claim, lock *concurrency.Mutex, job *job, printer output.KV,
	stop *program.StopSignal) error {
	var err error
	if len(job.words) > 0 {
		cmd := run.Subprocess(job.words, "ETCD_LOCK_KEY="+lock.Key(), fmt.Sprintf("ETCD_LOCK_REV=%d", lock.Header().GetRevision()))
		err = job.run(run, cmd, stop, claim.renewer)
	} else {
		err = waitLocked(run, s, lock, claim, printer, stop)
	}
	if claim.isLost() {
		return lostLock(job)
	}
	ctx, cancel := s.Context()
	defer cancel()
	switch unlockErr := lock.Unlock(ctx); {
	case unlockErr == nil:
	case len(job.words) > 0: // the exit code is the command's
		run.Warnf("the lock could not be released, and ends when its lease expires: %v", unlockErr)
	case err == nil:
		return s.Explain(unlockErr).Hint("the lock is released when its lease expires")
	}
	return err
}

func lostLock(job *job) error {
	f := exit.Errorf(exit.Failure, "session expired").Hint("the lock was lost because its lease could not be renewed")
	if len(job.words) > 0 {
		f.Hint("the command was stopped, and may not have finished its work").
			Hint("to outlast an outage, list all members in --endpoints, or raise --ttl")
	}
	return f
}

func waitLocked(run *program.Run, s *connection.Session, lock *concurrency.Mutex, claim *claim, printer output.KV,
	stop *program.StopSignal) error {
	if err := printKey(stop.Ctx, run, s, lock.Key(), printer, "lock lost on init"); err != nil {
		return err
	}
	select {
	case <-stop.Ctx.Done():
	case <-claim.lost.Done():
	}
	return nil
}

// commandFailure returns an error with the exit code of the command that was run.
func commandFailure(err error) error {
	var ended *exec.ExitError
	if errors.As(err, &ended) {
		return exit.Errorf(ended.ExitCode(), "%w", err) // -1, which becomes 255, after a signal
	}
	if err != nil {
		return exit.Errorf(exit.Failure, "%w", err)
	}
	return nil
}
