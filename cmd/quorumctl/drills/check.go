package drills

import (
	"encoding/json"
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	drillcheck "github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	drillreport "github.com/quorumkv/quorumkv/internal/drill/report"
)

const checkHelp = `Check the recorded history of a drill again. All guarantees are checked; thresholds are not.

The argument is the report directory of a drill, or its file history.jsonl.gz. No server is contacted. The exit code is 0 if
no guarantee was violated, 1 if one was, and 2 if the history cannot be read.`

func (c *commands) newCheck() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check [options] <directory or file>",
		Short: "Check the recorded history of a drill again",
		Long:  checkHelp,
		Example: `  quorumctl drill check drill-failover-20261126-153012
  quorumctl drill check drill-failover-20261126-153012/history.jsonl.gz --json`,
		GroupID:               groupCommands,
		DisableFlagsInUseLine: true,
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the checks and the evidence for each violation as JSON")
	cmd.RunE = drillError(func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf("drill check takes one argument, the report directory of a drill, not %d", len(args))
		}
		h, err := readHistory(args[0])
		if err != nil {
			return err
		}
		result := c.engine.Judge(h)
		if err := c.printJudgement(result, asJSON); err != nil {
			return err
		}
		if len(result.Violations) > 0 {
			return &exit.Error{Code: exitFailed}
		}
		return nil
	})
	return cmd
}

func (c *commands) printJudgement(r drillcheck.Result, asJSON bool) error {
	if asJSON {
		enc := json.NewEncoder(c.Stdout)
		enc.SetIndent("", "  ")
		return enc.Encode(struct {
			Checks     []drillreport.Check `json:"checks"`
			Violations []history.Violation `json:"violations"`
		}{orEmpty(r.Checks), orEmpty(r.Violations)})
	}
	w := tabwriter.NewWriter(c.Stdout, 0, 0, 2, ' ', 0)
	for _, c := range r.Checks {
		verdict := "not checked"
		switch {
		case c.Result == drillreport.Held:
			verdict = "held"
		case c.Violations == 1:
			verdict = "VIOLATED once"
		case c.Violations > 1:
			verdict = fmt.Sprintf("VIOLATED %d times", c.Violations)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", c.Promise, verdict, c.Looked)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, v := range r.Violations {
		fmt.Fprintf(c.Stdout, "\n%s: %s\n", v.Promise, display.Printable(v.Text)) // it quotes the history, a file of anybody's
	}
	return nil
}

// orEmpty makes JSON's null an empty list.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
