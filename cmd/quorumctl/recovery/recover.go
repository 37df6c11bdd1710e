// Package recovery has the command recover, which starts a new cluster from the data of one member.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package recovery

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/convert"
	names "github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/recovery"
	"github.com/quorumkv/quorumkv/storage/wal"
)

const recoverHelp = `Disaster recovery: create a new one-member cluster from the data directory of a stopped member, after quorum is
permanently lost. If a majority of the members still have their data, do not use this command. Start those members
instead; they have every acknowledged write.

With --plan, the command changes nothing. It shows what would be kept and what would or might be lost, and prints a
token. With --accept-loss and that token, it writes the new cluster to a new data directory. The old directory is
only read. The new cluster and its member get new IDs.

The new cluster fences the old one: a former member exits when it reaches the new cluster. At its first start, the
member looks for its former peers for five seconds, and refuses to start while a quorum of them responds. A member
that starts at other peer URLs runs as a copy, and fences nothing.

Everything on this member's disk is kept, up to the first unreadable WAL entry if there is one. Writes that the
cluster acknowledged but that never reached this member are lost, and cannot be identified. So run --plan on every
surviving member, and recover from the one with the most recent Raft log: the highest term, and then the highest
index.

If writes may be lost, the new cluster starts above every revision of the old one, and its history is compacted. A
resumed watch and a compare with a stale revision then fail, so that clients read all keys again. --exact-revisions
keeps the revision and the history instead. They are also kept for the intact directory of a sole voter; add
--raise-revision if that directory is an older copy.

--stop-before-index is the last resort if all members crash on the same WAL entry, even with more memory. It drops
that entry and all later ones, including acknowledged writes. Without the flag, --plan names the entry at which the
replay fails.

If the state file has corrupt rows and no intact state exists, the plan lists those rows and the keys that are
dropped with them. The revision is then always raised.

The exit code is 0 if the plan or the recovery succeeded, and 2 otherwise.`

// New returns the command recover.
func New(run *program.Run) *cobra.Command {
	var plan, raise, exact bool
	var token, to string
	var stopBefore uint64
	cmd := &cobra.Command{
		Use:   "recover <data directory> --plan | --accept-loss <token> [--to <directory>]",
		Short: "Create a new cluster from one member's data after quorum is lost",
		Long:  recoverHelp,
		Example: `  quorumctl recover n1.quorumkv --plan
  quorumctl recover n1.quorumkv --accept-loss 7a1a44797d --to n1.recovered`,
		DisableFlagsInUseLine: true,
	}
	cmd.Flags().BoolVar(&plan, "plan", false, "show what would be kept and lost, and print a token; change nothing")
	cmd.Flags().StringVar(&token, "accept-loss", "", "run the recovery, accepting the losses of the plan that printed this token")
	cmd.Flags().StringVar(&to, "to", "", "data directory to create (default: the old directory's name with the suffix .recovered)")
	cmd.Flags().BoolVar(&raise, "raise-revision", false, "start at a revision derived from the clock, and compact the history "+
		"(default: true if writes may be lost)")
	cmd.Flags().BoolVar(&exact, "exact-revisions", false, "keep the revision and the history; clients may then miss events and match stale revisions")
	cmd.Flags().Uint64Var(&stopBefore, "stop-before-index", 0, "drop the WAL entry with this `index` and all later entries")
	cmd.RunE = datadir.Command(func(cmd *cobra.Command, args []string) error {
		dir, err := datadir.Argument(cmd, args)
		if err != nil {
			return err
		}
		if plan == (token != "") {
			return exit.Errorf(datadir.ExitNotDone, "either --plan or --accept-loss must be given").
				Hint("show the plan first: quorumctl recover %s --plan", shellword.Quote(dir))
		}
		if stopBefore == 0 && cmd.Flags().Changed("stop-before-index") {
			return exit.Errorf(datadir.ExitNotDone, "--stop-before-index must be greater than 0")
		}
		if exact && raise {
			return exit.Errorf(datadir.ExitNotDone, "--exact-revisions and --raise-revision contradict each other").Hint("remove one of them")
		}
		return recover(run, cmd, recoverRun{
			dir: dir, to: to, token: token, stopBefore: stopBefore, raise: raise, raiseGiven: exact || cmd.Flags().Changed("raise-revision"),
		})
	})
	return cmd
}

// recoverRun is one recovery, or the plan of one if it has no token.
type recoverRun struct {
	dir, to, token string
	subdir         string // that has the member's files, in both directories
	raise          bool
	raiseGiven     bool // --raise-revision or --exact-revisions is on the command line
	mayLackWrites  bool
	stopBefore     uint64
}

// revisionFlag repeats the choice of the first revision for a suggested command.
func (r recoverRun) revisionFlag() string {
	switch {
	case !r.raiseGiven:
		return ""
	case r.raise:
		return " --raise-revision"
	}
	return " --exact-revisions"
}

// stopFlag repeats --stop-before-index for a suggested command.
func (r recoverRun) stopFlag() string {
	if r.stopBefore == 0 {
		return ""
	}
	return fmt.Sprintf(" --stop-before-index %d", r.stopBefore)
}

// hintAtStopFlag adds a reminder to a failure that a forgotten --stop-before-index would cause. A token does not reveal its flags.
func (r recoverRun) hintAtStopFlag(f *exit.Error) *exit.Error {
	if r.token == "" || r.stopBefore != 0 {
		return f
	}
	return f.Hint("if the plan was made with --stop-before-index, repeat that flag")
}

func recover(run *program.Run, cmd *cobra.Command, r recoverRun) error {
	printer, err := program.OpenPrinter(run, cmd, output.NewReport)
	if err != nil {
		return err
	}
	root, err := datadir.Open(r.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	files, subdir, err := datadir.Member(r.dir, root.FS)
	if err != nil {
		return err
	}
	r.subdir = subdir
	if r.to, err = newFolder(r.dir, r.to); err != nil {
		return err
	}
	source, err := recovery.Scope{StopBefore: r.stopBefore, Salvage: true}.Open(files)
	if err != nil {
		return r.explain(err)
	}
	defer source.Close()
	r.mayLackWrites = source.MayLackWrites() || source.Plan().CutOff != ""
	if !r.raiseGiven {
		r.raise = r.mayLackWrites
	}
	if len(source.Plan().CorruptRows) > 0 && !r.raise {
		return exit.Errorf(datadir.ExitNotDone, "%w", recovery.ErrMustRaise).Hint("remove --exact-revisions or --raise-revision=false")
	}
	if r.token == "" {
		return printer.Print(struct {
			recovery.Plan
			Raise bool `json:"raiseRevision,omitempty"`
		}{source.Plan(), r.raise}, planText{r, source.Plan()}.write)
	}
	return carryOut(run, r, printer, source)
}

// newFolder returns the folder to make: the wish of the user or, without one, a folder beside the data directory.
func newFolder(dir, wish string) (string, error) {
	if wish == "" {
		wish = filepath.Clean(dir)
		if base := filepath.Base(wish); base == "." || base == ".." {
			var err error
			if wish, err = filepath.Abs(wish); err != nil {
				return "", err
			}
		}
		wish += ".recovered"
	}
	wish = filepath.Clean(wish)
	old, err := realPath(dir)
	if err != nil {
		return "", err
	}
	made, err := realPath(wish)
	if err != nil {
		return "", err
	}
	if below, err := filepath.Rel(old, made); err == nil && filepath.IsLocal(below) {
		return "", exit.Errorf(datadir.ExitNotDone, "%s is inside %s, which must stay unchanged", wish, dir).
			Hint("specify a directory elsewhere with --to")
	}
	return wish, nil
}

// realPath is an absolute path without symbolic links, of a name that need not exist.
func realPath(name string) (string, error) {
	abs, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	real, err := filepath.EvalSymlinks(abs)
	if errors.Is(err, fs.ErrNotExist) && filepath.Dir(abs) != abs {
		above, err := realPath(filepath.Dir(abs))
		return filepath.Join(above, filepath.Base(abs)), err
	}
	return real, err
}

func (r recoverRun) explain(err error) error {
	f := exit.Errorf(datadir.ExitNotDone, "%w", err)
	dir := shellword.Quote(r.dir)
	replay, replayFailed := errors.AsType[*recovery.ReplayError](err)
	switch {
	case replayFailed && !errors.Is(err, backend.ErrDamaged):
		return r.hintAtStopFlag(f).Hint("please report this as a bug. If no member can apply the entry, the last resort is to drop it and "+
			"all later entries: quorumctl recover %s --plan --stop-before-index %d", dir, replay.Index)
	case errors.Is(err, recovery.ErrStopIndex):
		return f.Hint("choose a WAL entry after the state's applied index; to see both: quorumctl check files %s", dir)
	case errors.Is(err, fs.ErrPermission):
		return f.Hint("%s", datadir.AsServersUser)
	case errors.Is(err, recovery.ErrStateUnusable):
		f.Hint("use another member's data directory; or start this member once, which may rebuild its state from the WAL, then stop " +
			"it and try again; otherwise restore a backup")
	case errors.Is(err, wal.ErrIdentityLost), errors.Is(err, fs.ErrNotExist):
		f.Hint("this is not a data directory, or its identity file, which is needed to read the WAL, is lost; use another " +
			"member's data directory. If this was the only member, put back the file identity from a copy of its directory, or restore a backup")
	case !errors.Is(err, backend.ErrDamaged) && !errors.Is(err, recovery.ErrNotMember):
		return f
	}
	return f.Hint("to find the corruption: quorumctl check files %s", dir)
}

// write fills the new data directory, in the same layout as the old one.
func (r recoverRun) write(source *recovery.Source, root env.FS, o recovery.Options) (recovery.Founded, error) {
	if r.subdir == "" {
		return source.Run(root, r.token, o)
	}
	if err := env.MakeDir(root, r.subdir); err != nil {
		return recovery.Founded{}, err
	}
	founded, err := source.Run(env.Sub(root, r.subdir), r.token, o)
	if err != nil {
		return founded, err
	}
	return founded, names.WriteMarkers(root)
}

// firstRevision returns the revision at which the new cluster begins.
func (r recoverRun) firstRevision(run *program.Run, plan recovery.Plan) (int64, error) {
	if !r.raise {
		return plan.Revision, nil
	}
	revision, warning, err := convert.RaiseRevision(plan.Revision, time.Now())
	if warning != "" {
		run.Warnf("%s", warning)
	}
	return revision, err
}

// carryOut makes the new folder under another name, so that it has its own only when it is complete.
func carryOut(run *program.Run, r recoverRun, printer output.Report, source *recovery.Source) error {
	if _, err := os.Lstat(r.to); !errors.Is(err, fs.ErrNotExist) {
		return exit.Errorf(datadir.ExitNotDone, "%s already exists", r.to).Hint("specify another directory with --to")
	}
	unfinished := r.to + ".unfinished"
	if _, err := os.Lstat(unfinished); !errors.Is(err, fs.ErrNotExist) {
		return exit.Errorf(datadir.ExitNotDone, "%s is left over from an interrupted recovery", unfinished).
			Hint("move that directory away when no recovery is running, or specify another --to")
	}
	revision, err := r.firstRevision(run, source.Plan())
	if err != nil {
		return err
	}
	target, err := env.NewOS(unfinished)
	if err != nil {
		return err
	}
	e := target.Env()
	bar := run.Progress("bytes copied", source.Bytes())
	founded, err := r.write(source, e.FS, recovery.Options{Rand: e.Rand, Revision: revision, Copied: func(bytes int) { bar.Add(bytes) }})
	bar.Finish()
	if err = errors.Join(err, target.Close()); err != nil {
		err = errors.Join(err, os.RemoveAll(unfinished))
		if errors.Is(err, recovery.ErrToken) {
			return r.hintAtStopFlag(exit.Errorf(datadir.ExitNotDone, "%w", err)).
				Hint("review the current plan: quorumctl recover %s --plan%s%s", shellword.Quote(r.dir), r.stopFlag(), r.revisionFlag())
		}
		return err
	}
	if err := datadir.Publish(unfinished, r.to); err != nil {
		return err
	}
	return printer.Print(struct {
		recovery.Founded
		Folder string `json:"folder"`
	}{founded, r.to}, func(w io.Writer) { r.writeDone(w, source.Plan(), founded, revision) })
}
