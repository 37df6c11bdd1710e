package backups

import (
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// exitLate is the exit code of `backup status` when the newest writes are missing.
const exitLate = 1

const statusHelp = `Verify a continuous backup and list what can be restored from it. The command does not contact the cluster.

It runs a trial restore that reads all files and changes nothing, so it takes as long as reading the whole backup.
With --quick it only checks that the backup is up to date, and that the files of the newest chain exist. To verify
a single chain, name its directory or URL.

For an encrypted backup, the trial restore needs --identity. Without it, the command verifies that no object is
missing or changed, but not that anybody has the secret key.

A GAP line is a period that a restore with --time cannot resolve. An INCOMPLETE line means that changes to users and
roles are missing.

The exit code is 0 if the backup contains everything that was written until a minute ago. It is 1 if the newest chain
of a cluster is further behind or damaged (LATE), if its source has lost history (CONFLICT), or if a chain is dated in
the future (FUTURE). A cluster that another one has replaced is not late. The exit code is 2 if the newest chain cannot
be read, or if --identity does not match it.

` + location.BucketHelp

func newStatus(run *program.Run) *cobra.Command {
	var quick bool
	cmd := &cobra.Command{
		Use:   "status <directory or bucket>",
		Short: "Verify a continuous backup and list what it can restore",
		Long:  statusHelp,
		Example: `  quorumctl backup status backups
  quorumctl backup status backups -w json`,
	}
	cmd.Flags().BoolVar(&quick, "quick", false, "only check that the backup is up to date; do not verify the files")
	flags := location.ReadFlags(cmd, "TMPDIR")
	cmd.RunE = datadir.Command(func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || args[0] == "" {
			return exit.Errorf(datadir.ExitNotDone, "backup status takes one argument, the backup directory").
				Hint("for example: quorumctl backup status backups")
		}
		printer, err := program.OpenPrinter(run, cmd, output.NewReport)
		if err != nil {
			return err
		}
		access, err := flags.Load(run)
		if err != nil {
			return err
		}
		parent, named := location.SplitChain(args[0])
		repo, err := access.Repository(parent)
		if err != nil {
			return explainUnread(args[0], err)
		}
		r, err := examination{run, repo, access, quick, named}.report()
		if err != nil {
			return explainUnread(args[0], err)
		}
		if err := printer.Print(r, r.write); err != nil {
			return err
		}
		if len(r.Chains) == 0 && repo.Dir == "" {
			run.Warnf("%s contains no chain; check that it is exactly the URL of `quorumctl backup run --to`", args[0])
		}
		if !r.Current {
			return &exit.Error{Code: exitLate}
		}
		return nil
	})
	return cmd
}
