package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"golang.org/x/term"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/server/ui"
)

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// showScreen is the short form of introduce, which fits a terminal of 80 by 24. Its hints have no comments, because an
// interactive zsh would pass them as arguments.
func (s *supervisor) showScreen(ctx context.Context) {
	nodes := s.Nodes()
	fmt.Fprintf(s.out, "%s %s healthy. Data and logs are in %s.\n\n", display.Count(len(nodes), "member"), display.Plural(len(nodes), "is", "are"),
		s.shownDir())
	_, roles := s.roles(ctx)
	table := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tPID\tROLE\tCLIENTS")
	for i, n := range nodes {
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\n", n.Name, n.PID(), roles[i], n.ClientURL())
	}
	table.Flush()
	fmt.Fprintf(s.out, "\nWeb UI: %s%s\n", nodes[0].ClientURL(), ui.Path)
	if s.showsToken {
		fmt.Fprintf(s.out, "Drill token: %s\n", s.token)
	}

	fmt.Fprintln(s.out, "Try in another terminal, in this directory:")
	client := shellword.Quote(beside(s.caller.Program, "quorumctl"))
	fmt.Fprintf(s.out, "  . %s\n", shellword.Quote(s.shownDir()+"/"+envFile))
	fmt.Fprintf(s.out, "  %s put greeting hello\n", client)
	if s.token != "" && len(nodes) >= 3 {
		fmt.Fprintf(s.out, "  %s drill split-brain --rounds 1\n", client)
	}
	if len(nodes) > 1 {
		fmt.Fprintf(s.out, "  %s\n", commandLine(s.caller, killAction+" "+leaderName))
	}
	fmt.Fprintf(s.out, "  %s status\n", client)
	fmt.Fprintln(s.out, "The commands kill, start, pause, cut and heal break and repair this cluster.")
	s.explainStop()
}

// shownDir is the cluster's directory as the user has named it. It has a slash, so that the shell does not search PATH for a file in it.
func (s *supervisor) shownDir() string {
	dir := filepath.Clean(s.givenDir)
	if filepath.IsAbs(dir) || dir == "." || strings.HasPrefix(dir, "..") {
		return dir
	}
	return "./" + dir
}
