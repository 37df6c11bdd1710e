package top

import (
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/checkup"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

const statusWidth = 100

// NewStatus returns the command status, which prints a short form of top's overview.
func NewStatus(run *program.Run) *cobra.Command {
	var canStop []string
	var links bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's health and one line per member",
		Long: `Show the cluster's health, and each member's role, state, lag in Raft entries, data size, version and zone.

All endpoints are asked at once, and one is enough. The exit code is 0 whenever a status is printed; doctor has an exit
code for problems. With --can-stop, it is 0 only if the cluster would keep serving without that member or zone, and 3
if not, or if that is unknown.

--can-stop reserves nothing. For hosts that restart independently, see docs/production.md#stop-a-member.`,
		Example: `  quorumctl status
  quorumctl status -w json
  quorumctl status --links
  quorumctl status --can-stop n2`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringArrayVar(&canStop, "can-stop", nil, "check that the member or zone with this `name` can be stopped without losing quorum; "+
		"also takes a member ID, or zone=NAME")
	cmd.Flags().BoolVar(&links, "links", false, "also show the round trips and broken directions between all members; JSON always has them")
	program.CompleteFlag(cmd, "can-stop")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return exit.Errorf(exit.BadArgs, "status command accepts no arguments").Hint("select the cluster with --endpoints")
		}
		if len(canStop) > 1 {
			return exit.Errorf(exit.BadArgs, "--can-stop takes one member or zone").Hint("stop one at a time, and check before each")
		}
		if links && len(canStop) > 0 {
			return exit.Errorf(exit.BadArgs, "--links cannot be combined with --can-stop").Hint("run the command once with each flag")
		}
		printer, set, err := connection.Prepare(run, cmd, checkup.NewPrinter)
		if err != nil {
			return err
		}
		check := func(quick bool) (judge.Result, error) {
			return checkup.Run(set, cmd.Name(), diagrpc.DiagnoseRequest{Quick: quick})
		}
		if len(canStop) == 1 {
			return printCanStop(printer, check, canStop[0])
		}
		result, err := check(true)
		if err != nil {
			return err
		}
		report := result.Report
		text := shortStatus(&report.Status, widthOf(run.Output))
		if links {
			text.gap()
			text = append(text, linkMatrix(&report.Status)...)
		}
		return printer.Print(report.Status, func(w io.Writer) { io.WriteString(w, text.String()) })
	}
	return cmd
}

// widthOf returns statusWidth, or the width of a narrower terminal.
func widthOf(w io.Writer) int {
	if f, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return min(width, statusWidth)
		}
	}
	return statusWidth
}

func shortStatus(p *uiapi.ClusterStatus, width int) (s sheet) {
	s.say("%s. %s", p.Headline, p.Meaning)
	if len(p.Tasks) > 0 {
		s.say("Run `quorumctl doctor` for details.")
	}
	s.gap()
	for nameWidth := width; ; nameWidth-- {
		var table sheet
		rows := shortRows(p, nameWidth)
		table.table(rows, "MEMBER", "ROLE", "STATE", "LAG", "DATA", "VERSION")
		if nameWidth <= len("MEMBER") || !slices.ContainsFunc(table, func(l line) bool { return runewidth.StringWidth(l.text) > width }) {
			table = nil // names are not shortened in favor of the optional columns
			table.table(rows, addPlacement(p, rows, "MEMBER", "ROLE", "STATE", "LAG", "DATA", "VERSION")...)
			return append(s.wrapped(width), table[:len(table)-1]...)
		}
	}
}

func shortRows(p *uiapi.ClusterStatus, nameWidth int) (rows [][]string) {
	for _, m := range p.Members {
		state, lag, size := "unreachable", "", "" // a single check cannot tell for how long
		if m.Answers {
			lag, size = fmt.Sprint(m.Behind), display.FloatBytes(float64(m.File))
		}
		if m.KeepsUp {
			m.Behind = 0 // entries in flight appear only as lag
		}
		if m.Answers {
			state = memberState(m, p.Leader != nil, time.Now())
		}
		rows = append(rows, []string{runewidth.Truncate(m.Name, nameWidth, "…"), memberRole(m, p.Leader != nil), state, lag, size, shortVersion(m.Version)})
	}
	return rows
}
