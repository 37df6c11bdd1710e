package backups

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

const runHelp = `Run a continuous backup: save a snapshot in a directory or an S3 bucket, then every revision shortly after it is
written. A snapshot and the revisions that follow it form a chain.

The command runs until it is stopped. If it loses the connection or cannot write the backup, it retries every
10 seconds. After that, and after a restart, it continues the chain if the cluster has the same history. It starts a
new chain with a new snapshot once a day, and whenever the current chain cannot be continued. It then deletes up to
two chains of the same cluster that ended more than --keep ago.

Changes to users, roles and the authentication setting are also saved. When the source is etcd, each such change
requires a temporary snapshot, so the directory or --temp-dir needs space for one more snapshot. If authentication is
enabled, the command needs a user with the root role.

Without --recipient, the backup contains every value in clear text. A directory is then at most two seconds behind,
and if a second command is started on it, the second takes over and the first waits as a spare. A destination that has
an encrypted chain is refused.

With --recipient or a bucket, revisions are stored every --interval, and a second command waits as a spare while the
first one works. To continue an encrypted chain, the command needs the --history-key-file of the previous run.

` + location.BucketHelp

// days is a duration that may be written as 7d.
type days time.Duration

func (d *days) String() string {
	if time.Duration(*d) == backup.Forever {
		return "forever"
	}
	if h := time.Duration(*d).Hours(); h >= 24 && h == float64(int(h/24)*24) {
		return strconv.Itoa(int(h/24)) + "d"
	}
	return time.Duration(*d).String()
}

func (d *days) Set(text string) error {
	if text == "forever" {
		*d = days(backup.Forever)
		return nil
	}
	for unit, length := range map[string]uint64{"d": 1, "w": 7, "y": 365} {
		n, ok := strings.CutSuffix(text, unit)
		if count, err := strconv.ParseUint(n, 10, 16); ok && err == nil {
			*d = days(time.Duration(min(count*length, 100_000)) * 24 * time.Hour) // a Duration ends at 106,751 days
			return nil
		}
	}
	parsed, err := time.ParseDuration(text)
	if err != nil || parsed < 0 {
		return errors.New("must be a duration such as 36h, 7d, 4w or 1y, or forever")
	}
	*d = days(parsed)
	return nil
}

// Type is what a message says is allowed, after "a".
func (d *days) Type() string { return "duration such as 36h, 7d, 4w or 1y, or forever" }

// runFlags are the flags of `backup run`.
type runFlags struct {
	to, metrics, historyKey string
	keep                    days
	interval                time.Duration
	location                *location.Flags
}

func newRun(run *program.Run) *cobra.Command {
	f := runFlags{keep: days(7 * 24 * time.Hour)}
	cmd := &cobra.Command{
		Use:   "run --to <directory or bucket>",
		Short: "Back up every revision to a directory or a bucket until stopped",
		Long:  runHelp,
		Example: `  quorumctl backup run --to backups
  quorumctl backup run --to backups --keep 30d`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&f.to, "to", "", "s3://bucket/prefix, or a directory; it is created if it does not exist, but its parent must exist")
	cmd.Flags().Var(&f.keep, "keep", "retention period: keep chains that ended within this `time`, or \"forever\"")
	cmd.Flags().DurationVar(&f.interval, "interval", backup.MaxInterval, "time between uploads to a bucket or an encrypted directory, 1s to 10s")
	cmd.Flags().StringVar(&f.metrics, "listen-metrics", "", "serve Prometheus metrics at this `host:port`")
	cmd.Flags().StringVar(&f.historyKey, "history-key-file", "", "`file` with the secret that lets a restart continue an encrypted chain; "+
		"it is created if it does not exist (default: a file in ~/.local/state/quorumctl)")
	program.FromEnviron(cmd, "keep", "interval", "listen-metrics", "history-key-file")
	f.location = location.WriteFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if f.to == "" || len(args) > 0 {
			return exit.Errorf(exit.BadArgs, "backup run requires --to and takes no arguments").
				Hint("for example: quorumctl backup run --to backups")
		}
		_, set, err := connection.Prepare(run, cmd, output.NewText)
		if err != nil {
			return err
		}
		config, err := f.config(run, set.Spec.Secure.Key)
		if err != nil {
			return err
		}
		if f.metrics != "" {
			address, stop, err := serveMetrics(f.metrics, config.Stats)
			if err != nil {
				return err
			}
			defer stop()
			fmt.Fprintf(run.Stderr, "Serving metrics at http://%s/metrics\n", address)
		}
		return follow(run, set, config, f.to)
	}
	return cmd
}

func (f runFlags) config(run *program.Run, tlsKey string) (c backup.Config, err error) {
	if f.interval < backup.MinInterval || f.interval > backup.MaxInterval {
		return c, exit.Errorf(exit.BadArgs, "--interval %v is out of range", f.interval).
			Hint("specify a duration from %v to %v", backup.MinInterval, backup.MaxInterval)
	}
	access, err := f.location.Load(run)
	if err != nil {
		return c, err
	}
	repo, err := access.Repository(f.to)
	if err != nil {
		return c, explain(err, f.to)
	}
	if keep := time.Duration(f.keep); keep < 24*time.Hour {
		run.Warnf("--keep is %v: each new chain causes chains that ended longer ago to be deleted, so earlier days cannot be restored. "+
			"For six months, write 180d; to delete nothing, write forever", keep)
	}
	c = backup.Config{
		To: repo, Keep: time.Duration(f.keep), Recipients: access.Recipients, Interval: f.interval, TempDir: access.TempDir,
		Stats: new(backup.Stats),
	}
	c.HistoryKey, err = historyKey(run, f.historyKey, tlsKey, c)
	return c, err
}

// follow runs the backup until a signal arrives.
func follow(run *program.Run, set connection.Settings, c backup.Config, to string) error {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the backup outlasts the reader of its messages
	stop := run.UntilSignalOrHangup()
	defer stop.Release()
	var printing sync.Mutex
	c.Report = func(format string, args ...any) {
		printing.Lock()
		defer printing.Unlock()
		fmt.Fprintf(run.Stdout, format+"\n", args...)
		run.Stdout.Flush()
	}
	c.Warn = run.Warnf
	c.Progress = logProgress(run.Stderr, c.To)
	var member atomic.Value // that was asked last
	member.Store("")
	c.Connect = func(ctx context.Context, avoid func(string) bool) (backup.Member, error) {
		m, err := connect(ctx, set, avoid)
		member.Store(m.Name)
		return m, err
	}
	c.Trouble = func(err error) {
		reason := inWords(member.Load().(string), err)
		switch snapshot, failed := errors.AsType[*backup.SnapshotError](err); {
		case source.IsDamage(err):
			run.Warnf("%v. Trying another member if there is one; this member is retried after 10 minutes", err)
		case failed:
			run.Warnf("a snapshot failed, and the next one begins in %v: %s", snapshot.Pause, reason)
		case errors.Is(err, backup.ErrOtherCluster):
			run.Warnf("%v, so this cluster is NOT backed up. Give each cluster its own --to", err)
		default:
			run.Warnf("the backup is paused and retries every 10 seconds: %s", reason)
		}
	}
	if err := backup.Run(stop.Ctx, c); err != nil {
		return explain(err, to)
	}
	c.Report("Stopped. To resume, run the same command again")
	if stop.Got == syscall.SIGHUP { // a supervisor may not restart the backup after exit code 0
		run.EndedBy = stop.Got
	}
	return nil
}

// connect finds a member that knows a leader, if possible one that need not be avoided.
func connect(ctx context.Context, set connection.Settings, avoid func(endpoint string) bool) (backup.Member, error) {
	m, failed := set.Without(avoid).Choose(ctx)
	if failed != nil {
		m, failed = set.Choose(ctx)
	}
	if failed != nil {
		return backup.Member{}, failed
	}
	session, failed := set.Open([]string{m.Endpoint})
	switch {
	case failed != nil && failed.Code == exit.BadArgs:
		return backup.Member{}, backup.Hopeless{Err: failed}
	case failed != nil: // the login may have timed out, or the member has stopped since it was chosen
		return backup.Member{}, failed
	}
	conn := source.Bounded{ClientConn: session.ActiveConnection(), Limit: backup.CallTimeout}
	return backup.Member{Source: source.New(conn), Name: m.Endpoint, Close: func() { session.Close() }}, nil
}

// inWords says in one line what is in the way, and what can be done about it. member was asked last.
func inWords(member string, err error) string {
	var f *exit.Error
	var s3 *objstore.Error
	switch {
	case errors.As(err, &s3):
		return strings.TrimSuffix(s3.Error()+"; "+s3.Hint, "; ")
	case errors.As(err, &f) && errors.Is(err, context.DeadlineExceeded) && len(f.Hints) > 0:
		return "no member responded in time. Diagnosis: " + strings.Join(f.Hints, "; ")
	case errors.As(err, &f) && len(f.Hints) > 0:
		return err.Error() + ": " + strings.Join(f.Hints, "; ")
	case errors.Is(err, backup.ErrStalled):
		return member + ": " + err.Error() + "; another member is used if there is one"
	case errors.As(err, new(rpctypes.EtcdError)):
	case source.Code(err) == codes.DeadlineExceeded, errors.Is(err, context.DeadlineExceeded):
		return member + " does not respond"
	case source.Code(err) != codes.Unknown:
		return member + ": " + err.Error()
	}
	return err.Error()
}

func explain(err error, folder string) error {
	if f := location.Explain(folder, err, exit.Failure); f != nil {
		if source.IsDenied(err) {
			f.Hint("%s", backup.NeedsRoot)
		}
		return f
	}
	f := exit.Errorf(exit.Failure, "%w", err)
	var file *fs.PathError
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		f.Hint("free disk space, or use a directory on another disk")
	case errors.As(err, &file) && errors.Is(err, fs.ErrNotExist):
		f.Hint("the parent directory does not exist; mount the disk, or run: mkdir -p %s", shellword.Quote(filepath.Dir(filepath.Clean(folder))))
	case errors.As(err, &file):
		f.Hint("set --to to a writable directory")
	case source.Code(err) == codes.Unimplemented:
		f.Hint("the server does not support snapshots: it is too old, or --endpoints points to another service")
	case source.Code(err) == codes.PermissionDenied, source.Code(err) == codes.Unauthenticated, source.Code(err) == codes.InvalidArgument:
		f.Hint("log in as a user with the root role: --user name:password").Hint("%s", backup.NeedsRoot)
	}
	return f
}
