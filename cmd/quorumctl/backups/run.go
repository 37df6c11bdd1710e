package backups

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/backup/source"
)

const runHelp = "Run a continuous backup: save a snapshot in a directory, then append every revision a second or two after it is\n" +
	"written. A snapshot and the revisions that follow it form a chain.\n\n" +
	"The command runs until it is stopped. If it loses the connection or cannot write to the directory, it retries every\n" +
	"10 seconds and resumes where it left off. It starts a new chain with a new snapshot once a day, and whenever the\n" +
	"current chain cannot be continued. It then deletes the oldest chain if that chain ended more than --keep ago.\n\n" +
	"Changes to users, roles and the authentication setting are also saved. When the source is etcd, each such change\n" +
	"requires a temporary snapshot, so the directory needs space for one more snapshot. If authentication is enabled, the\n" +
	"command needs a user with the root role.\n\n" +
	"The files contain every value that was written, unencrypted, and are readable only by their owner. If a second\n" +
	"`backup run` is started on the same directory, it takes over and the first one exits with code 5."

// days is a duration that may be written as 7d.
type days time.Duration

func (d *days) String() string {
	if h := time.Duration(*d).Hours(); h >= 24 && h == float64(int(h/24)*24) {
		return strconv.Itoa(int(h/24)) + "d"
	}
	return time.Duration(*d).String()
}

func (d *days) Set(text string) error {
	if n, ok := strings.CutSuffix(text, "d"); ok {
		if count, err := strconv.ParseUint(n, 10, 16); err == nil {
			*d = days(time.Duration(count) * 24 * time.Hour)
			return nil
		}
	}
	parsed, err := time.ParseDuration(text)
	if err != nil || parsed < 0 {
		return errors.New("must be a duration such as 7d or 36h")
	}
	*d = days(parsed)
	return nil
}

// Type is what a message says is allowed, after "a".
func (d *days) Type() string { return "number of days or hours, such as 7d or 36h" }

func newRun(run *program.Run) *cobra.Command {
	var to string
	keep := days(7 * 24 * time.Hour)
	cmd := &cobra.Command{
		Use:   "run --to <directory>",
		Short: "Back up every revision to a directory until stopped",
		Long:  runHelp,
		Example: `  quorumctl backup run --to backups
  quorumctl backup run --to backups --keep 30d`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&to, "to", "", "backup directory; it is created if it does not exist, but its parent must exist")
	cmd.Flags().Var(&keep, "keep", "retention period: keep chains that ended within this `time`")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if to == "" || len(args) > 0 {
			return exit.Errorf(exit.BadArgs, "backup run requires --to and takes no arguments").
				Hint("for example: quorumctl backup run --to backups")
		}
		_, set, err := connection.Prepare(run, cmd, output.NewText)
		if err != nil {
			return err
		}
		stop := run.UntilSignal()
		defer stop.Release()
		say := func(format string, args ...any) {
			fmt.Fprintf(run.Stdout, format+"\n", args...)
			run.Stdout.Flush()
		}
		var member atomic.Value // that was asked last
		member.Store("")
		err = backup.Run(stop.Ctx, backup.Config{
			Folder: to, Keep: time.Duration(keep), Report: say, Warn: run.Warnf,
			Begins: func(cluster uint64, chain string) {
				fmt.Fprintf(run.Stderr, "Saving a snapshot of cluster %x in %s\n", cluster, filepath.Join(to, chain))
			},
			Connect: func(ctx context.Context, damaged func(string) bool) (backup.Member, error) {
				m, err := connect(ctx, set, damaged)
				member.Store(m.Name)
				return m, err
			},
			Trouble: func(err error) {
				if source.IsDamage(err) {
					run.Warnf("%v. Trying another member if there is one; this member is retried after 10 minutes", err)
					return
				}
				run.Warnf("the backup is paused and retries every 10 seconds: %s", inWords(member.Load().(string), err))
			},
		})
		if err != nil {
			return explain(err, to)
		}
		say("Stopped. To resume: quorumctl backup run --to %s", to)
		return nil
	}
	return cmd
}

// connect finds a member that knows a leader, one that is not damaged if possible.
func connect(ctx context.Context, set connection.Settings, damaged func(endpoint string) bool) (backup.Member, error) {
	m, failed := set.Without(damaged).Choose(ctx)
	if failed != nil {
		m, failed = set.Choose(ctx)
	}
	if failed != nil {
		return backup.Member{}, failed
	}
	session, failed := set.Open([]string{m.Endpoint})
	if failed != nil {
		return backup.Member{}, backup.Hopeless(failed)
	}
	return backup.Member{Source: source.New(session.ActiveConnection()), Name: m.Endpoint, Close: func() { session.Close() }}, nil
}

// inWords says in one line what is in the way, and what can be done about it. member was asked last.
func inWords(member string, err error) string {
	var f *exit.Error
	var known rpctypes.EtcdError
	switch {
	case errors.As(err, &f) && errors.Is(err, context.DeadlineExceeded) && len(f.Hints) > 0:
		return "no member responded in time. Diagnosis: " + strings.Join(f.Hints, "; ")
	case errors.As(err, &f) && len(f.Hints) > 0:
		return err.Error() + ": " + strings.Join(f.Hints, "; ")
	case errors.As(err, &known):
	case source.Code(err) == codes.DeadlineExceeded, errors.Is(err, context.DeadlineExceeded):
		return member + " does not respond"
	case source.Code(err) != codes.Unknown:
		return member + ": " + err.Error()
	}
	return err.Error()
}

func explain(err error, folder string) error {
	var f *exit.Error
	if errors.As(err, &f) {
		if source.IsDenied(err) {
			f.Hint("%s", backup.NeedsRoot)
		}
		return f
	}
	f = exit.Errorf(exit.Failure, "%w", err)
	var file *fs.PathError
	switch {
	case errors.Is(err, backup.ErrTakenOver):
		f.WithCode(exit.Interrupted).Hint("the other `backup run` continues the backup; stop it before you start this one again")
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		f.Hint("free disk space, or use a directory on another disk")
	case errors.As(err, &file) && errors.Is(err, fs.ErrNotExist):
		f.Hint("the parent directory does not exist; mount the disk, or run: mkdir -p %s", filepath.Dir(folder))
	case errors.As(err, &file):
		f.Hint("set --to to a writable directory")
	case source.Code(err) == codes.Unimplemented:
		f.Hint("the server does not support snapshots: it is too old, or --endpoints points to another service")
	case source.Code(err) == codes.PermissionDenied, source.Code(err) == codes.Unauthenticated, source.Code(err) == codes.InvalidArgument:
		f.Hint("log in as a user with the root role: --user name:password").Hint("%s", backup.NeedsRoot)
	}
	return f
}
