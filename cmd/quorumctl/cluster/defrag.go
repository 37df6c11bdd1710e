package cluster

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const defragHelp = `Defragment a member's database, to return the space freed by deletion and compaction to the file system.

A running QuorumKV member keeps serving while it rewrites its state file, and the command returns when the old file
is deleted. The member also does this by itself when half of the file has been free for an hour. A running etcd
member blocks until its database file is rewritten. Unless --command-timeout is set explicitly, the command waits
for as long as it is connected to the member. The member continues if the command ends early.

With --data-dir, the command rewrites the state file of a stopped QuorumKV member. The member keeps its identity.

Like etcdctl, the command prints text for running members in every output format. With --data-dir, -w json prints JSON.

Deleted and overwritten values take space until they are compacted, so run "quorumctl compaction" first.

In both cases the disk needs space for a second copy of the live data. An interrupted run loses nothing and can be
repeated.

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
	var members []*pb.Member
	if cluster {
		if members, err = clusterMembers(set); err != nil {
			return err
		}
		set = set.ForCluster()
		targets = clientURLs(set, members)
		if refused := set.CheckTrust(targets); refused != nil {
			return refused
		}
	}
	failed := &exit.Error{Code: exit.Failure} // its parts are reported as they happen, so it has no error of its own
	complete := true
	ids := make([]uint64, len(targets))
	for i, ep := range targets {
		start := time.Now()
		f := ask(set, ep, func(ctx context.Context, c *connection.Session) (err error) {
			var r *clientv3.DefragmentResponse
			if cmd.Flags().Changed("command-timeout") {
				r, err = c.Defragment(ctx, ep)
			} else {
				r, err = defragWhileConnected(ctx, c, ep)
			}
			ids[i] = (*pb.DefragmentResponse)(r).GetHeader().GetMemberId()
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
	skipped := checkSkipped(run.Stderr, members, targets, ids)
	if !complete {
		return failed
	}
	return skipped
}

// defragWhileConnected waits beyond the end of timeout for as long as the connection lasts, because the duration grows with the data.
func defragWhileConnected(timeout context.Context, c *connection.Session, endpoint string) (*clientv3.DefragmentResponse, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	conn := c.ActiveConnection()
	defer context.AfterFunc(timeout, func() {
		conn.WaitForStateChange(ctx, connectivity.Ready) // returns at once in any other state
		cancel()
	})()
	member := clientv3.NewMaintenanceFromMaintenanceClient(clientv3.RetryMaintenanceClient(c.Client, conn), c.Client)
	r, err := member.Defragment(ctx, endpoint)
	if err != nil && ctx.Err() != nil {
		return nil, timeout.Err()
	}
	return r, err
}
