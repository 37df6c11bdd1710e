package diagnose

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/checkup"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

func newUsage(run *program.Run) *cobra.Command {
	var (
		request     diagrpc.UsageRequest
		consistency string
	)
	cmd := &cobra.Command{
		Use:   "usage [prefix]",
		Short: "Show which prefixes and keys take the most space",
		Long: `Show which prefixes and keys take the most space, and which keys are rewritten most often.

LIVE is the size of the current revisions. HISTORY is the size of older revisions and deleted keys, which a compaction
frees. Both are counted as the quota counts them, before compression. As in du, a prefix includes everything below it.

The member reads only its key index, not the values. You need read permission on the whole prefix.`,
		Example: `  quorumctl usage
  quorumctl usage /registry/ --depth 2
  quorumctl usage --separator : -w json`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags := cmd.Flags()
	flags.IntVar(&request.Depth, "depth", 1, "number of prefix levels to show")
	flags.StringVar(&request.Separators, "separator", "/", "characters that end a prefix level")
	flags.IntVar(&request.Limit, "limit", 20, "maximum number of prefixes to show")
	flags.IntVar(&request.Top, "top", 5, "number of largest keys, and of most rewritten keys, to show")
	flags.StringVar(&consistency, "consistency", "l", connection.ConsistencyUsage)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if len(args) > 1 {
			return exit.Errorf(exit.BadArgs, "usage command accepts at most one prefix")
		}
		if len(args) == 1 {
			request.Prefix = []byte(args[0])
		}
		if request.Separators == "" {
			return exit.Errorf(exit.BadArgs, "--separator is empty").Hint("to show no prefixes: quorumctl usage --depth 0")
		}
		if request.Serializable, err = connection.ParseConsistency(consistency); err != nil {
			return err
		}
		if err := request.Validate(); err != nil {
			return exit.Errorf(exit.BadArgs, "%w", err)
		}
		return runUsage(run, cmd, &request)
	}
	return cmd
}

func runUsage(run *program.Run, cmd *cobra.Command, request *diagrpc.UsageRequest) error {
	printer, s, err := connection.OpenToRead(run, cmd, checkup.NewPrinter, request.Serializable)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := s.Context()
	defer cancel()
	r, err := diagrpc.Usage(ctx, s.ActiveConnection(), request, grpc.WaitForReady(true))
	if status.Code(err) == codes.PermissionDenied {
		return checkup.Explain(s.Explain, cmd.Name(), err).Hint("pass a prefix that this user may read completely: quorumctl usage PREFIX")
	} else if err != nil {
		return checkup.Explain(s.Explain, cmd.Name(), err)
	}
	return printer.Print(r, func(w io.Writer) { writeUsage(w, r) })
}

// writeUsage puts names in the last column, where a long one does not widen the table.
func writeUsage(out io.Writer, r *diagrpc.UsageResponse) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	defer w.Flush()
	sizes := func(s diagrpc.Size) string {
		return fmt.Sprintf("%s\t%s\t%s\t", display.Bytes(s.Bytes()), display.Bytes(s.LiveBytes), display.Bytes(s.HistoryBytes))
	}
	fmt.Fprintln(w, "TOTAL\tLIVE\tHISTORY\tKEYS\t  PREFIX")
	for _, e := range r.Entries {
		fmt.Fprintf(w, "%s%d\t  %s\n", sizes(e.Size), e.Keys, nameOf(e))
	}
	if r.Omitted > 0 {
		fmt.Fprintf(w, "\t\t\t\t  (%d more; see --limit)\n", r.Omitted)
	}
	fmt.Fprintf(w, "%s%d\t  (total)\n", sizes(r.Total), r.Total.Keys)

	for _, list := range []struct {
		title string
		keys  []diagrpc.Entry
	}{{"LARGEST KEYS", r.LargestKeys}, {"MOST REWRITTEN KEYS", r.MostRewritten}} {
		if len(list.keys) > 0 {
			fmt.Fprintf(w, "\nTOTAL\tLIVE\tHISTORY\tREVISIONS\tVERSION\t  %s\n", list.title)
		}
		for _, e := range list.keys {
			fmt.Fprintf(w, "%s%d\t%d\t  %s\n", sizes(e.Size), e.Revisions, e.Version, nameOf(e))
		}
	}

	if r.Quota > 0 {
		fmt.Fprintf(w, "\nQuota: %s of %s used (%s)", display.Bytes(r.QuotaUsed), display.Bytes(r.Quota), display.Percent(r.QuotaUsed, r.Quota))
	} else {
		fmt.Fprintf(w, "\nQuota: none, %s used", display.Bytes(r.QuotaUsed))
	}
	if r.LeaseBytes > 0 {
		fmt.Fprintf(w, ", including %s for leases", display.Bytes(r.LeaseBytes))
	}
	if r.CompactRevision > 0 {
		fmt.Fprintf(w, ". Revision %d, compacted at %d.\n", r.Revision, r.CompactRevision)
	} else {
		fmt.Fprintf(w, ". Revision %d, never compacted.\n", r.Revision)
	}
}

func nameOf(e diagrpc.Entry) string {
	name := display.Key(string(e.Name))
	if e.Truncated {
		name += " (truncated)"
	}
	if e.Key && e.Keys == 0 {
		name += " (deleted)"
	}
	return name
}
