package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/local"
	"github.com/quorumkv/quorumkv/server/ui"
)

// introduce prints where the nodes are and what to try, in the lines that scripts may read.
func (s *supervisor) introduce(ctx context.Context) {
	leader, roles := s.roles(ctx)
	fmt.Fprintln(s.out)
	table := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tPID\tROLE\tCLIENTS\tPEERS\tDATA\tLOG")
	var endpoints, pages []string
	for i, n := range s.Nodes() {
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\t%s\t%s\t%s\n", n.Name, n.PID(), roles[i], n.ClientURL(), n.PeerURL(), n.Data, n.Log)
		endpoints = append(endpoints, n.ClientAddress())
		pages = append(pages, n.ClientURL()+ui.Path)
	}
	table.Flush()
	fmt.Fprintf(s.out, "\nWeb UI: %s\n", strings.Join(pages, "  "))

	all := shellword.Quote(beside(s.caller.Program, "quorumctl"))
	fmt.Fprintf(s.out, "\nTry in another terminal:\n")
	if _, secure := s.ClientFiles(); secure {
		fmt.Fprintf(s.out, "  . %s\n", shellword.Quote(filepath.Join(s.Dir(), envFile)))
	} else {
		all += " --endpoints " + strings.Join(endpoints, ",")
	}
	fmt.Fprintf(s.out, "  %s put greeting hello\n", all)
	fmt.Fprintf(s.out, "  %s get greeting\n", all)
	fmt.Fprintf(s.out, "  %s endpoint status -w table\n", all)
	if leader != nil && len(endpoints) > 1 {
		fmt.Fprintf(s.out, "  kill -9 %d    # kill the leader, %s: the other members elect a new leader, and no data is lost\n",
			leader.PID(), leader.Name)
	}
	if s.showsToken && len(endpoints) > 1 {
		// Not as a flag: other users of the machine see those.
		fmt.Fprintf(s.out, "  QUORUMCTL_DRILLS_TOKEN=%s %s drill split-brain\n", s.token, all)
	}
	s.explainStop()
}

func (s *supervisor) explainStop() {
	all := "all members"
	if len(s.Nodes()) == 1 {
		all = "the member"
	}
	fmt.Fprintf(s.out, "\nCtrl-C stops %s. Run the same command to restart with the same data.\n", all)
}

// roles returns the leader, or nil, and the role of each node.
func (s *supervisor) roles(ctx context.Context) (leader *local.Node, roles []string) {
	leader = s.Leader(ctx)
	learners, _ := s.Learners(ctx)
	for _, n := range s.Nodes() {
		role := "follower"
		switch {
		case leader == nil:
			role = "unknown"
		case n == leader:
			role = "leader"
		case slices.Contains(learners, n):
			role = "learner"
		}
		roles = append(roles, role)
	}
	return leader, roles
}

// beside is how to call a program that lies in the folder of the one called as command, if it does.
func beside(command, name string) string {
	if !strings.ContainsRune(command, filepath.Separator) {
		return name // found on the path, and so is its neighbour
	}
	path := filepath.Join(filepath.Dir(command), name)
	if _, err := os.Stat(path); err != nil {
		return name
	}
	return path
}

// reportDeath says which node ended and how, what that means, and how to start it again.
func (s *supervisor) reportDeath(e local.Exit, c local.Condition) {
	n := e.Node
	fmt.Fprintf(s.out, "\n%s (pid %d) exited: %s\n", n.Name, e.PID, e.Reason)
	restart := commandLine(s.caller, startAction+" "+n.Name)
	if s.onTerminal {
		if !e.Killed { // otherwise the log does not have the cause
			fmt.Fprintf(s.out, "Its last log line: %s\n", e.LastLine())
		}
		fmt.Fprintf(s.out, "Its log is %s/%s.\n%s\nTo restart: %s\n", s.shownDir(), filepath.Base(n.Log), describeCondition(c, len(s.Nodes())), restart)
		return
	}
	fmt.Fprintf(s.out, "  last lines of %s:\n", n.Log)
	for _, line := range e.LastLines {
		fmt.Fprintf(s.out, "    %s\n", line)
	}
	meaning := map[judge.Availability]string{
		judge.Available:   "quorum is intact: the cluster is still available",
		judge.QuorumLost:  "quorum is lost: writes wait until a member is restarted",
		judge.Unconfirmed: "none of them serves linearizable reads",
	}[c.Availability]
	running := s.Select(func(n *local.Node) bool { return n.Paused() || slices.Contains(c.Responding, n) })
	fmt.Fprintf(s.out, "  %d of %d members are running; %s.\n", len(running), len(s.Nodes()), meaning)
	fmt.Fprintf(s.out, "  To restart it, run this in another terminal (Ctrl-C there stops it): %s --config-file %s\n",
		shellword.Quote(s.caller.Program), shellword.Quote(n.Config))
	fmt.Fprintf(s.out, "  Or let this launcher restart it: %s\n", restart)
}

// names lists nodes: "n3", "n4 and n5".
func names(nodes []*local.Node) string { return display.List(nameList(nodes)) }

func nameList(nodes []*local.Node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.Name)
	}
	return all
}
