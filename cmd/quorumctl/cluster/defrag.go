package cluster

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const defragHelp = `Defragment a member's database, to return the space freed by deletion and compaction to the file system.

On a running QuorumKV member the command does nothing and returns immediately: the member reuses free space, and
only live data counts towards its quota. A running etcd member blocks until its database file is rewritten.

With --data-dir, the command shrinks the state file of a stopped QuorumKV member by rewriting it. The member keeps
its identity. Stop, defragment and start one member at a time, so that the cluster stays available. The disk needs
space for a second copy of the data. An interrupted run loses nothing and can be repeated.

The exit code is 0 on success, 1 if a running member was not defragmented, and 2 if a data directory was not
defragmented.`

func newDefrag(run *program.Run) *cobra.Command {
	var cluster bool
	var dir string
	cmd := &cobra.Command{
		Use:   "defrag [options]",
		Short: "Defragment a member's database to free disk space",
		Long:  defragHelp,
		Example: `  quorumctl defrag --cluster
  quorumctl defrag --data-dir n1.quorumkv`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVar(&cluster, "cluster", false, "use all endpoints from the cluster's member list")
	cmd.Flags().StringVar(&dir, "data-dir", "", "defragment this data directory of a stopped member")
	if err := cmd.MarkFlagDirname("data-dir"); err != nil {
		panic(err)
	}
	offline := datadir.Command(func(cmd *cobra.Command, _ []string) error { return defragFiles(run, cmd, dir) })
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		files := cmd.Flags().Changed("data-dir")
		switch {
		case len(args) > 0:
			return exit.Errorf(exit.BadArgs, "defrag command accepts no arguments").
				Hint("specify running members with --endpoints, or the directory of a stopped member with --data-dir")
		case files && cluster:
			return exit.Errorf(exit.BadArgs, "--data-dir and --cluster are mutually exclusive").
				Hint("use --data-dir for one stopped member, or --cluster for all running members")
		case files && dir == "":
			return exit.Errorf(exit.BadArgs, "--data-dir is empty").Hint("specify the directory that the server's --data-dir points to")
		case files:
			return offline(cmd, args)
		}
		return defragMembers(run, cmd, cluster)
	}
	return cmd
}

func defragMembers(run *program.Run, cmd *cobra.Command, cluster bool) error {
	printer, set, err := connection.Prepare(run, cmd, output.NewText)
	if err != nil {
		return err
	}
	targets := set.Spec.Endpoints
	if len(targets) == 0 {
		return connection.NoEndpoints()
	}
	if cluster {
		if targets, err = memberEndpoints(set); err != nil {
			return err
		}
	}
	failed := &exit.Error{Code: exit.Failure} // its parts are reported as they happen, so it has no error of its own
	complete := true
	for _, ep := range targets {
		start := time.Now()
		f := ask(set, ep, func(ctx context.Context, c *connection.Session) error {
			_, err := c.Defragment(ctx, ep)
			return err
		})
		if f != nil && f.Code != exit.Failure {
			return f
		}
		if f != nil {
			complete = false
			failed.Hints = append(failed.Hints, f.Hints...)
			run.Stdout.Flush()
			printer.NotDefragmented(ep, time.Since(start), f.Err)
			continue
		}
		if err := printer.Defragmented(ep, time.Since(start)); err != nil {
			return err
		}
	}
	if !complete {
		return failed
	}
	return nil
}
