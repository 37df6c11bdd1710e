package snapshots

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/cheggaaa/pb/v3"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/backup/series"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

const saveHelp = `Save a snapshot of the cluster to a file or an S3 bucket: all keys with their history, leases, users and roles.

The cluster keeps serving requests. If there are several endpoints, the command picks one that has a leader,
preferably a follower. The snapshot is written to <file>.part, verified, synced and then renamed, so a failed run
never replaces an existing file. The command refuses to replace a snapshot that has a higher revision, or an encrypted
snapshot with clear text. To compare the revisions, it downloads an existing object that is not encrypted.

With --keep-last, the argument is a directory or an S3 prefix. Each run adds a snapshot whose name has the time, the
cluster ID, the revision and the number of keys, and then deletes older ones. It never deletes the last snapshot that
has keys, or the last one before the cluster was reinstalled or restored. The other snapshot commands take the same
argument for the newest snapshot.

Without --recipient, the snapshot contains all values in clear text. With --recipient or a bucket, it is verified in
--temp-dir, and replaces an existing file or object only when it is complete. The age tool can decrypt it.

--command-timeout applies only if it is set explicitly.

` + location.BucketHelp

func newSave(run *program.Run) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "save <file>",
		Short: "Save a snapshot of the cluster to a file",
		Long:  saveHelp,
		Example: `  quorumctl snapshot save backup.db
  quorumctl snapshot save backup.db -w json
  quorumctl snapshot save snapshots --keep-last 24`,
	}
	flags := location.WriteFlags(cmd)
	keep := cmd.Flags().Int("keep-last", 0, "save to a directory or prefix under a dated name, and keep this `number` of snapshots there")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || args[0] == "" {
			return exit.Errorf(exit.BadArgs, "snapshot save expects one argument <filename>").
				Hint("specify the file to write, for example: quorumctl snapshot save backup.db")
		}
		if cmd.Flags().Changed("keep-last") && *keep < 1 {
			return exit.Errorf(exit.BadArgs, "--keep-last is %d", *keep).Hint("specify how many snapshots to keep, at least 1")
		}
		printer, set, err := connection.Prepare(run, cmd, output.NewSaves)
		if err != nil {
			return err
		}
		access, err := flags.Load(run)
		if err != nil {
			return err
		}
		stop := run.UntilSignalOrHangup()
		defer stop.Release()
		s := save{run: run, set: set, path: args[0], keep: *keep, access: access, limited: cmd.Flags().Changed("command-timeout")}
		saved, err := s.do(stop.Ctx)
		if err != nil && stop.Ctx.Err() != nil {
			run.EndedBy = stop.Got // as etcdctl's, which knows no signals
			return exit.Errorf(stop.ExitCode(), "interrupted")
		}
		if err != nil {
			return err
		}
		err = printer.Saved(output.Saved{
			File: s.stored, Revision: saved.Revision, Keys: saved.Keys, Size: saved.Size, Version: saved.Version, Encrypted: encrypts(access),
		})
		return cmp.Or(s.prune(stop.Ctx), err)
	}
	return cmd
}

// save is one run of the command.
type save struct {
	run     *program.Run
	set     connection.Settings
	path    string
	access  location.Access
	keep    int  // 0 for a fixed name
	limited bool // by --command-timeout
	to      destination
	from    *connection.Session // nil until a server is chosen
	next    candidate           // from that server
	stored  string              // the path or URL of the result
}

func (s *save) do(ctx context.Context) (snapfile.Summary, error) {
	if s.limited {
		limited, cancel := context.WithTimeout(ctx, s.set.CommandTimeout)
		defer cancel()
		ctx = limited
	}
	s.to = &fixedName{access: s.access, path: s.path}
	if s.keep > 0 {
		var err error
		if s.to, err = newDatedNames(s.access, s.path); err != nil {
			return snapfile.Summary{}, s.explain(err)
		}
	}
	for {
		saved, err := s.fetch(ctx)
		if !source.IsDamage(err) {
			return saved, err
		}
		others := s.set.Without(func(endpoint string) bool { return endpoint == s.from.Endpoints()[0] })
		if len(others.Spec.Endpoints) == 0 {
			return saved, err
		}
		s.run.Warnf("%v. Trying another member", err)
		s.set, s.from = others, nil
	}
}

// fetch saves what one member sends.
func (s *save) fetch(ctx context.Context) (snapfile.Summary, error) {
	ctx, cancel := context.WithCancel(ctx) // ends the stream, too
	defer cancel()
	var bar *pb.ProgressBar
	begin := func() (snapfile.Stream, error) { return s.begin(ctx) }
	options := snapfile.Options{
		Began:    func(total int64) { bar = s.run.Progress("bytes", total) },
		Received: func(bytes int) { bar.SetCurrent(min(bar.Current()+int64(bytes), bar.Total())) }, // encryption adds a little
		Accept:   func(got snapfile.Summary) error { return s.accept(ctx, got) },
	}
	saved, stored, err := s.to.store(ctx, begin, options)
	s.stored = stored
	if bar != nil {
		bar.Finish()
	}
	if err != nil {
		err = s.explain(err)
	}
	if s.from != nil {
		s.from.Close()
	}
	return saved, err
}

// begin asks a member for its state. A local file is locked by then, so no other run replaces the snapshot that is inspected.
func (s *save) begin(ctx context.Context) (snapfile.Stream, error) {
	if err := s.to.inspect(ctx); err != nil {
		return nil, err
	}
	member, failed := s.set.Choose(ctx)
	if failed != nil {
		return nil, failed
	}
	if s.from, failed = s.set.Inspecting().Open([]string{member.Endpoint}); failed != nil {
		return nil, failed
	}
	from := source.New(s.from.ActiveConnection())
	s.next = candidate{endpoint: member.Endpoint, clusterID: member.ClusterID}
	s.catchUp(ctx, from, member)
	return from.Snapshot(ctx)
}

// catchUpLimit is longer than an election takes.
const catchUpLimit = 5 * time.Second

// catchUp makes sure that the member has all that was acknowledged before. Snapshots of etcd have what the member has.
func (s *save) catchUp(ctx context.Context, from *source.Source, m connection.Member) {
	why := "has no leader with a quorum"
	switch {
	case m.CatchesUp:
		why = apiext.NotCaughtUp
	case m.Learns:
		why = "is a learner"
	case m.Leads, m.Follows:
		// A read without a quorum uses up all the time it gets, and the snapshot needs some.
		limited, cancel := context.WithTimeout(ctx, min(s.set.CommandTimeout/2, catchUpLimit))
		defer cancel()
		if _, err := from.Newest(limited); err == nil || ctx.Err() != nil || source.IsDenied(err) {
			return // a user who is denied this read is denied the snapshot, too
		}
	}
	s.next.unconfirmed = why
	s.run.Warnf("%s %s: the latest writes may be missing", m.Endpoint, why)
}

func (s *save) accept(ctx context.Context, got snapfile.Summary) error {
	c := s.next
	if c.Summary = got; c.unconfirmed != "" && c.isEmpty() {
		return exit.Errorf(exit.Interrupted, "%s has no data: its snapshot is empty, and was not saved", c.origin()).Hint(askAnotherMember)
	}
	return s.to.accept(ctx, c)
}

// prune deletes the expired snapshots of a series.
func (s *save) prune(ctx context.Context) error {
	dated, ok := s.to.(*datedNames)
	if !ok {
		return nil
	}
	if err := series.Prune(ctx, dated.objects, s.keep); err != nil {
		return s.explain(err).Because("the snapshot was saved, but older ones were not deleted: %w", err)
	}
	return nil
}

// explain says what failed, what to do, and that nothing is lost.
func (s *save) explain(err error) *exit.Error {
	f := exit.Errorf(exit.Interrupted, "%w", err)
	file := errors.As(err, new(*fs.PathError))
	switch remote := location.Explain(s.path, err, exit.Interrupted); {
	case errors.As(err, new(*exit.Error)):
		if f = remote; f.Code == exit.Failure {
			f.Code = exit.Interrupted // as etcdctl's
		}
	case errors.Is(err, context.DeadlineExceeded) && s.limited:
		f = f.Because("the snapshot did not arrive within %v", s.set.CommandTimeout).
			Hint("omit --command-timeout to save without a time limit")
	case remote != nil:
		f = remote
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		f.Hint("free disk space, or save to another disk")
		if needsUpload(s.access, s.path) {
			f.Hint("--temp-dir needs room for a copy of the snapshot")
		}
	case errors.Is(err, snapfile.ErrStuck):
		return f.Because("%s: %w", s.path, err).Hint("check the disk or network share, or save to another location")
	case errors.Is(err, snapfile.ErrBusy):
		f.Hint("wait for the other run to finish, or save to another file")
	case file && errors.Is(err, fs.ErrNotExist):
		f.Hint("create the directory first: mkdir -p %s", shellword.Quote(filepath.Dir(filepath.Clean(s.path))))
	case file && s.keep > 0:
		f.Hint("with --keep-last, specify a writable directory")
	case file:
		f.Hint("specify a writable file")
	case errors.Is(err, snapfile.ErrSilent):
		f = s.blame("%w", err).Hint("try another member with --endpoints")
	case errors.Is(err, snapfile.ErrCutOff), errors.Is(err, snapfile.ErrChecksum):
		f = s.blame("%w", err).Hint("try again, or try another member with --endpoints")
	case source.IsDamage(err):
		f = s.blame("%w", err).Hint("the member's state is corrupt; try another member with --endpoints")
	case source.Code(err) == codes.Unimplemented:
		f = s.blame("the server does not support snapshots: %w", err).
			Hint("as an alternative, `quorumctl make-mirror` keeps a copy of the keys in another cluster")
	case s.from != nil:
		f = s.from.Explain(err).WithCode(exit.Interrupted)
		if source.Code(err) == codes.Unavailable {
			f = f.Because("%s: %w", s.from.Endpoints()[0], err)
		}
	}
	if source.IsDenied(err) {
		f.Hint("%s", backup.NeedsRoot)
	}
	if info, err := os.Stat(s.path); err == nil && info.Mode().IsRegular() {
		f.Hint("%s is unchanged", s.path)
	}
	return f
}

// blame names the server in front of what it did.
func (s *save) blame(format string, err error) *exit.Error {
	return exit.Errorf(exit.Interrupted, "%s: "+format, s.from.Endpoints()[0], err)
}
