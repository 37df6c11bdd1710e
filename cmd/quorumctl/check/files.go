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

const filesHelp = `Look for damage in the data directory of a member that does not run.

Nothing is changed. Identity, hard state, log, state file and snapshots are read whole, every checksum is verified, and
they are compared with each other. For each damage there is what it is, where, what a server does about it when it is
started on the directory, and the command to run next.

    note      no damage: a crash leaves such things
    harmless  it costs nothing
    repairs   the server makes it good by itself, from its own files or its peers
    refuses   the server does not start, or takes no part
    unsafe    the server would start: do not let it

` + "`quorumctl check DIR` is the same, if DIR is a folder. The exit code is 0 when nothing is damaged, 1 when something is\n" +
	"or other members refused the directory, 2 when the directory could not be checked, for example because a server\nruns on it."

func newFiles(run *program.Run) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "files [options] <data directory>",
		Short: "Look for damage in the files of a member that does not run",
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
	files, err := datadir.Open(dir)
	if err != nil {
		return err
	}
	defer files.Close()
	var bar *pb.ProgressBar
	report, err := datacheck.Run(files.FS, datacheck.Options{
		Dir: dir, Pages: func(file string) ([]string, error) { return checkPages(run, file) },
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
		return f.Hint("it is what the server's --data-dir says")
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
