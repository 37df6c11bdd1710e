package snapshots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/convert"
	"github.com/quorumkv/quorumkv/storage/founding"
)

const restoreHelp = "Create the data directories of a new cluster from a snapshot file of QuorumKV or etcd 3.4 to 3.7, or from a\n" +
	"continuous backup.\n\n" +
	"Without --initial-cluster, the new cluster has one member, and --data-dir is its data directory. If\n" +
	"--initial-cluster lists several members, one run creates a subdirectory of --data-dir for each member, named after\n" +
	"the member and containing all data. Copy each subdirectory to its member's machine. A member's --data-dir is the\n" +
	"copy of its own subdirectory, not the parent directory.\n\n" +
	"The new cluster is independent of the old one, which may still be running. Keys, leases and key versions are the\n" +
	"same as in the snapshot. Revisions continue far above any that the old cluster issued, and the earlier history is\n" +
	"compacted, so that watching clients notice the restore and read all keys again. --exact-revisions keeps the\n" +
	"revisions and the history instead. That is safe only if no client has written to or watched the old cluster since\n" +
	"the snapshot.\n\n" +
	"The default starting revision is derived from this machine's clock, and has at most 14 digits. A cluster that an\n" +
	"older quorumctl restored has 16-digit revisions, and keeps them. A snapshot taken before such a restore does not\n" +
	"show this: in that case add --bump-revision \"$(date +%s)000000\", or restart every client.\n\n" +
	"For a point-in-time restore, give the directory of a continuous backup instead of a file. By default, its newest\n" +
	"chain is restored with all revisions. --time restores the revisions up to that time. --revision restores up to and\n" +
	"including that revision, and requires the directory of one chain. Users, roles and the authentication setting are\n" +
	"restored as they were at that point. The command fails if the backup cannot reach the requested point.\n\n" +
	"If a backup is encrypted or in a bucket, its snapshot is copied to --temp-dir, and the later revisions are streamed.\n" +
	"If an object that the restore needs is missing or changed, nothing is restored, and the error names the last intact\n" +
	"revision.\n\n" +
	location.BucketHelp + "\n\n" +
	"The flags of `etcdutl snapshot restore` are accepted. Where one is not supported, the error says what to do instead."

const skipHashCheckUsage = "accept a file with a missing or wrong SHA-256 checksum, such as a copy of etcd's member/snap/db"

const exactUsage = "keep the snapshot's revision and history; clients may miss changes made after the snapshot"

// restoreFlags are those of `snapshot restore`. Most are etcdutl's.
type restoreFlags struct {
	dataDir, name, cluster, peerURLs string

	time     string
	revision uint64

	bump                           uint64
	exact, markCompacted           bool
	skipHashCheck, withoutAuth     bool
	walDir, token, ignoredMapBytes string

	location *location.Flags

	nested bool // not a flag: the result has the layout below member/
}

func (f *restoreFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&f.dataDir, "data-dir", "", "directory to restore into; it must be new or empty")
	flags.StringVar(&f.cluster, "initial-cluster", "", "members of the new cluster, as NAME=PEER-URL,... (default: one member)")
	flags.StringVar(&f.name, "name", "", "member name, for a one-member cluster")
	flags.StringVar(&f.peerURLs, "initial-advertise-peer-urls", "", "peer URLs of the member, for a one-member cluster")
	flags.StringVar(&f.time, "time", "", "restore a continuous backup up to this time, such as \"2026-12-18 16:30:00\" (UTC)")
	flags.Uint64Var(&f.revision, "revision", 0, "restore one chain of a continuous backup up to and including this revision")
	flags.Uint64Var(&f.bump, "bump-revision", 0, "start this many revisions above the snapshot's revision, instead of at a revision "+
		"derived from the clock")
	flags.BoolVar(&f.exact, "exact-revisions", false, exactUsage)
	flags.BoolVar(&f.skipHashCheck, "skip-hash-check", false, skipHashCheckUsage)
	flags.BoolVar(&f.withoutAuth, "without-auth", false, "omit users and roles, so that any client can read and write all keys of "+
		"the new cluster")

	flags.BoolVar(&f.markCompacted, "mark-compacted", true, "")
	flags.StringVar(&f.walDir, "wal-dir", "", "")
	flags.StringVar(&f.token, "initial-cluster-token", "", "")
	flags.StringVar(&f.ignoredMapBytes, "initial-memory-map-size", "", "")
	for _, etcds := range []string{"mark-compacted", "wal-dir", "initial-cluster-token", "initial-memory-map-size"} {
		flags.Lookup(etcds).Hidden = true
	}
}

// besideDataDir describes where a restore keeps its temporary copy. That file system is meant for data of this size.
const besideDataDir = "the parent of --data-dir if it is writable, otherwise TMPDIR"

// newFetcher first refuses a --data-dir that is in use, before anything is read.
func (f *restoreFlags) newFetcher(run *program.Run) (*fetcher, error) {
	if _, err := vacant(f.dataDir); err != nil {
		return nil, err
	}
	return newFetcher(run, f.location, filepath.Dir(f.dataDir))
}

func newRestore(run *program.Run) *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use:   "restore <file, directory or bucket> --data-dir <directory> [options]",
		Short: "Restore a snapshot or a continuous backup as a new cluster",
		Long:  restoreHelp,
		Example: `  quorumctl snapshot restore backup.db --data-dir restored
  quorumctl snapshot restore backup.db --data-dir restored --initial-cluster n1=http://a:2380,n2=http://b:2380,n3=http://c:2380`,
		DisableFlagsInUseLine: true,
	}
	f.register(cmd.Flags())
	f.location = location.ReadFlags(cmd, besideDataDir)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		file, err := argument(cmd, args)
		if err != nil {
			return err
		}
		if run.Name == program.Etcdctl && f.isEtcdForm(cmd.Flags(), file) {
			return restoreMemberAsEtcdctl(run, f, cmd.Flags(), file)
		}
		members, err := f.check(cmd.Flags())
		if err != nil {
			return err
		}
		printer, err := program.OpenPrinter(run, cmd, output.NewReport)
		if err != nil {
			return err
		}
		return restore(run, printer, f, file, members)
	}
	return cmd
}

// restored is the result in JSON.
type restored struct {
	ClusterID string           `json:"clusterID"`
	Members   []restoredMember `json:"members"`
	convert.Founded
	Chain *restoredChain `json:"chain,omitempty"` // of a continuous backup
	// Warnings say what the new cluster may lack. They are also printed on standard error.
	Warnings []string `json:"warnings,omitempty"`

	withoutAuth bool
	dir         string
	unverified  error
	exact       bool
}

type restoredMember struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	Folder   string   `json:"folder"`
}

func restore(run *program.Run, printer output.Report, f restoreFlags, file string, members []apply.Member) (err error) {
	if runtime.GOOS == "windows" {
		return errOnWindows()
	}
	late := run.WarnWhenLate("still waiting to read %s or to write %s", file, f.dataDir)
	defer late.Stop()
	fetch, err := f.newFetcher(run)
	if err != nil {
		return err
	}
	fetch.moves = late.Moves
	defer fetch.close(&err)
	chain, err := f.findChain(fetch, file)
	if err != nil {
		return explainFetch(file, err)
	}
	var opened input
	options := convert.Options{
		Revisions: convert.Revisions{Bump: int64(f.bump), Exact: f.exact}, WithoutAuth: f.withoutAuth,
	}
	if chain != nil {
		opened, options.Later, options.Auth = chain.base, chain.later, chain.auth
		options.Revisions.Issued = chain.issued(fetch.context())
	} else if opened, err = fetch.snapshot(file); err != nil {
		return err
	}
	options.Revisions.Now = time.Now() // after the download, during which the old cluster may have run
	var cluster founding.Cluster
	var founded convert.Founded
	var each []folder
	unverified, err := f.fill(run, late, opened, members, options, func(source *convert.Source, made *folders, o convert.Options) (err error) {
		cluster, each = founding.Draw(o.Rand, members), made.each
		if founded, err = source.Found(made.files(), cluster, o); err != nil && chain != nil {
			return chain.explainBroken(err)
		}
		if err == nil && chain != nil {
			return cmp.Or(chain.checkPoint(), chain.checkAuth(founded, f.withoutAuth))
		}
		return err
	})
	if err != nil {
		return err
	}
	result := restored{
		ClusterID: display.PaddedID(cluster.ID), Founded: founded, dir: f.dataDir, unverified: unverified, exact: f.exact,
		withoutAuth: f.withoutAuth, Warnings: revisionWarnings(founded, options.Revisions),
	}
	if file = opened.name; chain != nil {
		result.Chain = chain.restored()
		file = result.Chain.Folder
		result.Warnings = slices.Concat(result.Warnings, chain.differences(), leaseWarnings(founded))
		if !f.withoutAuth {
			result.Warnings = append(result.Warnings, chain.authWarnings()...)
		}
	}
	for i, m := range cluster.Members {
		result.Members = append(result.Members, restoredMember{display.PaddedID(m.ID), m.Name, m.PeerURLs, each[i].name})
	}
	err = printer.Print(result, func(w io.Writer) { result.write(w, file) })
	run.Stdout.Flush() // the warnings come last, where they are seen
	for _, warning := range result.Warnings {
		run.Warnf("%s", warning)
	}
	return err
}

// fill verifies a snapshot file, creates a data directory for each member, and calls write with the options completed. The directories
// remain only if write succeeds and no signal arrives. unverified is the source's.
func (f *restoreFlags) fill(run *program.Run, late program.Late, file input, members []apply.Member, options convert.Options,
	write func(*convert.Source, *folders, convert.Options) error) (unverified, err error) {
	stop := run.UntilSignalOrHangup()
	defer stop.Release()
	options.Interrupted = stop.Ctx.Err
	defer announceInterrupt(run, stop)()
	orInterrupted := func(err error) error {
		if stop.Ctx.Err() == nil {
			return err
		}
		run.EndedBy = stop.Got
		return exit.Errorf(stop.ExitCode(), "the restore was interrupted, and %s has no data", f.dataDir).
			Hint("run the command again before you start a member there")
	}
	source, err := openFile(stop.Ctx, run, late, file, f.skipHashCheck)
	if err != nil {
		return nil, orInterrupted(err)
	}
	defer source.Close()
	made, err := makeFolders(f.dataDir, members, !f.nested)
	if err != nil {
		return nil, err
	}
	first := made.each[0].os.Env()
	bar := run.Progress("bytes restored", 0)
	options.Rand, options.Together = first.Rand, first.Together
	options.Copied = func(bytes int) { bar.Add(bytes); late.Moves() }
	err = write(source, made, options)
	bar.Finish()
	if err = cmp.Or(err, stop.Ctx.Err()); err != nil {
		return nil, errors.Join(orInterrupted(f.explain(file, err)), made.discard())
	}
	if err := made.publish(); err != nil {
		return nil, errors.Join(err, made.discard())
	}
	return source.Unverified, nil
}

// announceInterrupt responds to a signal at once, because the restore may need a while to stop. The returned function ends the wait.
func announceInterrupt(run *program.Run, stop *program.StopSignal) (end func()) {
	announced := make(chan struct{})
	cancel := context.AfterFunc(stop.Ctx, func() {
		defer close(announced)
		fmt.Fprintln(run.Stderr, "Interrupted: removing the partial restore")
	})
	return func() {
		if !cancel() {
			<-announced
		}
	}
}

// explain says why nothing was restored.
func (f *restoreFlags) explain(file input, err error) error {
	switch {
	case errors.As(err, new(*exit.Error)):
		return err
	case errors.Is(err, env.ErrNoSpace):
		return exit.Errorf(exit.Failure, "no space left for --data-dir %s", f.dataDir).
			Hint("free disk space, or use a directory on another volume; the partial restore was removed")
	case errors.Is(err, convert.ErrTooHigh) && f.bump > 0:
		return exit.Errorf(exit.BadArgs, "--bump-revision %d: %w", f.bump, err)
	}
	return explain(file, err)
}

// check refuses flags that cannot be meant, and returns the members of the new cluster.
func (f *restoreFlags) check(given *pflag.FlagSet) ([]apply.Member, error) {
	bad := func(format string, args ...any) *exit.Error { return exit.Errorf(exit.BadArgs, format, args...) }
	switch {
	case f.dataDir == "":
		return nil, bad("--data-dir is missing").Hint("specify the directory to restore into")
	case given.Changed("time") && f.time == "":
		return nil, bad("--time is empty").Hint("omit the flag to restore the newest state")
	case given.Changed("revision") && f.revision == 0:
		return nil, bad("--revision is 0").Hint("omit the flag to restore the newest state")
	case f.walDir != "":
		return nil, bad("--wal-dir is not supported: the WAL is in the data directory").
			Hint("to put the WAL on another disk, move the wal directory there after the restore, and replace it with a symbolic link")
	case f.exact && f.bump > 0:
		return nil, errExactAndBump()
	case f.exact && given.Changed("mark-compacted") && f.markCompacted:
		return nil, bad("--exact-revisions and --mark-compacted are mutually exclusive").Hint("use at most one of them")
	case given.Changed("bump-revision") && f.bump == 0:
		return nil, bad("--bump-revision is 0").
			Hint("omit the flag to start above all earlier revisions, or use --exact-revisions to keep them")
	case !f.markCompacted && !f.exact:
		return nil, bad("--mark-compacted cannot be disabled: existing watches would miss changes").Hint("omit the flag")
	}
	f.dataDir = filepath.Clean(f.dataDir)
	return f.members(cmp.Or(f.name, defaultName))
}

func errExactAndBump() error {
	return exit.Errorf(exit.BadArgs, "--exact-revisions and --bump-revision are mutually exclusive").Hint("use at most one of them")
}

func errOnWindows() error {
	return exit.Errorf(exit.Failure, "this command creates a data directory, which is not supported on Windows").
		Hint("run it on a member's machine, or in WSL")
}
