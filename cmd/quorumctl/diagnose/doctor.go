package diagnose

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/checkup"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

func newDoctor(run *program.Run) *cobra.Command {
	var (
		bundle string
		quiet  bool
	)
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check the cluster, and explain its problems",
		Long: `Check the cluster once, and print its problems, most urgent first, each with a next step and a link to the manual.

The check covers quorum, replication, disks, links, elections, restarts, clocks, the quota, compaction, certificates,
settings, versions and heavy clients. All endpoints are asked, one reachable member is enough, and nothing is changed.
Findings name keys and clients only if you have the root role.

The exit code is 3 with findings or an outage, 0 without, 1 or 2 if the check could not be run, and 6 if the bundle
could not be saved.`,
		Example: `  quorumctl doctor
  quorumctl doctor -w json
  quorumctl doctor --bundle report.json`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&bundle, "bundle", "", "also save a JSON file for a bug report; it has key names, but no values or credentials")
	cmd.Flags().BoolVarP(&quiet, "quiet", "q", false, "print nothing if there are no findings, as for cron")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return exit.Errorf(exit.BadArgs, "doctor command accepts no arguments").Hint("select the cluster with --endpoints")
		}
		if info, err := os.Stat(bundle); err == nil && info.IsDir() || bundle == "" && cmd.Flags().Changed("bundle") {
			return exit.Errorf(exit.BadArgs, "--bundle %q is not a file name", bundle).Hint("for example: quorumctl doctor --bundle report.json")
		}
		printer, set, err := connection.Prepare(run, cmd, checkup.NewPrinter)
		if err != nil {
			return err
		}
		result, err := checkup.Run(set, cmd.Name(), diagrpc.DiagnoseRequest{Details: bundle != ""})
		if err != nil {
			return err
		}
		report := result.Report
		printed := *report
		printed.Details = nil
		if !quiet || hasProblems(report) {
			if err := printer.Print(printed, func(w io.Writer) { writeReport(w, report) }); err != nil {
				return err
			}
		}
		if bundle != "" {
			if err := saveBundle(set, bundle, report); err != nil {
				return exit.Errorf(exit.IO, "cannot save the bundle: %w", err)
			}
			if !quiet {
				fmt.Fprintf(run.Stderr, "Saved %s. It contains key names, user names and addresses: review it before you share it.\n", bundle)
			}
		}
		if hasProblems(report) {
			return &exit.Error{Code: exit.InvalidInput}
		}
		return nil
	}
	return cmd
}

// hasProblems also covers an outage whose cause the reporting member does not know yet.
func hasProblems(r *diagrpc.Report) bool { return len(r.Findings) > 0 || r.Status.State == uiapi.Down }

// writeReport escapes every text, because members pass on what their peers and clients have sent.
func writeReport(w io.Writer, r *diagrpc.Report) {
	line := func(format string, args ...any) { fmt.Fprintln(w, display.Text(fmt.Sprintf(format, args...))) }
	for _, f := range r.Findings {
		line("%s [%s] %s", strings.ToUpper(string(f.Severity)), f.Rule, strings.TrimSpace(f.Member+" "+f.Problem))
		line("  Next:   %s", f.Next)
		line("  Manual: %s", f.Link)
		line("")
	}
	if len(r.Findings) == 0 && r.Status.State == uiapi.Well {
		line("No problems found. %s", r.Status.Meaning)
		return
	}
	line("%s. %s", r.Status.Headline, r.Status.Meaning)
	if r.Restricted && len(r.Findings) > 0 {
		line("Keys and clients are not named, because that needs the root role.")
	}
}
