package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

func newEndpointHashKV(run *program.Run, cluster *bool) *cobra.Command {
	var rev int64
	cmd := &cobra.Command{
		Use:   "hashkv",
		Short: "Show each endpoint's hash of the key-value history",
		Long: `Show each endpoint's hash of the key-value history.

Members with the same history have the same hash at the same revision.`,
		Example: `  quorumctl endpoint hashkv --cluster
  quorumctl endpoint hashkv --cluster --rev 1042`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().Int64Var(&rev, "rev", 0, "hash the history up to this revision (0: the latest)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s, err := newEndpointSet(run, cmd, args, cluster)
		if err != nil {
			return err
		}
		var list []output.HashKV
		var failed *exit.Error
		var advice []string
		ids := make([]uint64, len(s.targets))
		for i, ep := range s.targets {
			f := ask(s.Settings, ep, func(ctx context.Context, c *connection.Session) error {
				r, err := c.HashKV(ctx, ep, rev)
				if err == nil {
					list = append(list, output.HashKV{Endpoint: ep, Response: r})
					ids[i] = r.Header.GetMemberId()
				}
				return err
			})
			if f != nil {
				if f.Code != exit.Failure {
					return f
				}
				fmt.Fprintf(run.Stderr, "Failed to get the hash of endpoint %s (%v)\n", ep, f.Err)
				failed, advice = f, append(advice, f.Hints...)
			}
		}
		skipped := checkSkipped(run.Stderr, s.members, s.targets, ids)
		if err := s.HashKV(list); err != nil {
			return err
		}
		if failed != nil {
			return &exit.Error{Code: exit.Failure, Err: failed.Err, Hints: advice}
		}
		return skipped
	}
	return cmd
}
