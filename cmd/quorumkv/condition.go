package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/local"
)

const (
	// electionLimit is how long the launcher waits for a read before it says that none has succeeded.
	electionLimit = 5 * time.Second
	// recoveryLimit is how long it waits for members that should serve again.
	recoveryLimit = 30 * time.Second
)

// expectedToServe returns the nodes on the side that has a majority of processes, if there is one. The launcher only waits for these nodes.
// What it reports comes from their responses.
func (p *playground) expectedToServe(responding []*local.Node) []*local.Node {
	for _, n := range responding {
		side := slices.DeleteFunc(slices.Clone(responding), func(other *local.Node) bool { return p.sides[other] != p.sides[n] })
		if len(side) > len(p.Nodes())/2 {
			return side
		}
	}
	return nil
}

// settle waits until the cluster has reacted to a change.
func (p *playground) settle(ctx context.Context, limit time.Duration) local.Condition {
	return p.Await(ctx, limit, func(c local.Condition) bool {
		expected := p.expectedToServe(c.Responding)
		allServe := !slices.ContainsFunc(expected, func(n *local.Node) bool { return !slices.Contains(c.Serving, n) })
		return len(expected) == 0 || allServe && (c.Leader != nil || c.Secret)
	})
}

// reportCondition says who serves after a command, and how to undo what is still broken.
func (c command) reportCondition(ctx context.Context) {
	limit := electionLimit
	if c.Action == startAction || c.Action == healAction {
		limit = recoveryLimit
	}
	condition := c.settle(ctx, limit)
	fmt.Fprintln(c.out, describeCondition(condition, len(c.Nodes())))
	stopped := c.Select(func(n *local.Node) bool { return !n.Runs() && !slices.Contains(condition.Responding, n) })
	if len(stopped) > 0 {
		fmt.Fprintf(c.out, "To restart: %s\n", commandLine(c.Request, startAction+" "+strings.Join(nameList(stopped), " ")))
	}
	if len(c.sides) > 0 || len(c.Select((*local.Node).Paused)) > 0 {
		fmt.Fprintf(c.out, "To undo pauses and cuts: %s\n", commandLine(c.Request, healAction))
	}
}

func describeCondition(c local.Condition, members int) string {
	leader := ""
	if c.Leader != nil {
		leader = ", and " + c.Leader.Name + " is the leader"
	}
	switch serving := len(c.Serving); {
	case c.Availability == judge.QuorumLost:
		return fmt.Sprintf("Quorum is lost: %d of %s %s, so writes wait.", len(c.Responding), display.Count(members, "member"),
			display.Plural(len(c.Responding), "responds", "respond"))
	case c.Availability == judge.Unconfirmed:
		return fmt.Sprintf("%s respond, but none of them serves linearizable reads.", names(c.Responding))
	case serving == members && members > 1:
		return fmt.Sprintf("All %d members serve requests%s.", members, leader)
	default:
		return fmt.Sprintf("%s %s requests%s.", names(c.Serving), display.Plural(serving, "serves", "serve"), leader)
	}
}
