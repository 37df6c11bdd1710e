package check

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/cheggaaa/pb/v3"
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	datacheck "github.com/quorumkv/quorumkv/storage/check"
)

// exitDamaged is the exit code of `check files` when something is damaged.
const exitDamaged = 1

const filesHelp = "Check the data directory of a stopped member for corruption. The command changes nothing.\n\n" +
	"It reads the identity, hard state, WAL, state file and snapshots in full, verifies every checksum, and checks that\n" +
	"the files are consistent with each other. For each finding it prints the location, the problem, what the server\n" +
	"would do at its next start, and what to do next. Each finding has one of these levels:\n\n" +
	"    note      not corruption; for example, something that a crash leaves behind\n" +
	"    harmless  corruption that has no effect\n" +
	"    repairs   the server repairs it automatically, from its own files or from its peers\n" +
	"    refuses   the server does not start, or does not take part in the cluster\n" +
	"    unsafe    the server would start, but must not be started\n\n" +
	"If DIR is a directory, `quorumctl check DIR` is short for this command.\n\n" +
	"The exit code is 0 if nothing is corrupt, 1 if something is corrupt or other members refused the directory, and 2 if\n" +
	"the directory could not be checked, for example because a server is using it."

func newFiles(run *program.Run) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "files [options] <data directory>",
		Short: "Check the data directory of a stopped member for corruption",
		Long:  filesHelp,
		Example: `  quorumctl check files n1.quorumkv
  quorumctl check n1.quorumkv -w json`,
		DisableFlagsInUseLine: true,
	}
	cmd.RunE = datadir.Command(func(cmd *cobra.Command, args []string) error {
		dir, err := datadir.Argument(cmd, args)
		if err != nil {
			return err
		}
		return checkFiles(run, cmd, dir)
	})
	return cmd
}

func checkFiles(run *program.Run, cmd *cobra.Command, dir string) error {
	printer, err := program.OpenPrinter(run, cmd, output.NewReport)
	if err != nil {
		return err
	}
	root, err := datadir.Open(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	files, subdir, err := datadir.Member(dir, root.FS)
	if err != nil {
		return err
	}
	var bar *pb.ProgressBar
	report, err := datacheck.Run(files, datacheck.Options{
		Dir: dir, Subdir: subdir,
		Total: func(bytes int64) { bar = run.Progress("bytes", bytes) },
		Read:  func(bytes int64) { bar.Add64(bytes) },
	})
	if bar != nil {
		bar.SetCurrent(bar.Total()).Finish() // small files do not count on the way
	}
	if err != nil {
		f := exit.Errorf(datadir.ExitNotDone, "%w", err)
		if errors.Is(err, fs.ErrPermission) {
			return f.Hint("%s", datadir.AsServersUser)
		}
		if errors.Is(err, datacheck.ErrNoData) {
			return f.Hint("specify the directory that the server's --data-dir points to")
		}
		return f
	}
	if err := printer.Print(report, reportText{dir, report}.write); err != nil {
		return err
	}
	if report.Damaged() {
		return &exit.Error{Code: exitDamaged}
	}
	return nil
}

// isFolder tells whether the word behind `check` is a data directory, or means to be one.
func isFolder(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir() || strings.ContainsRune(name, filepath.Separator)
}
