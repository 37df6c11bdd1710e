package cluster

import (
	"context"
	"fmt"
	"sync"

	"github.com/spf13/cobra"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

func newEndpointStatus(run *program.Run, cluster *bool) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the version, database size, leader and Raft progress of each endpoint",
		Long: `Show the version, database size, leader and Raft progress of each endpoint.

The columns of the simple format are: endpoint, ID, version, storage version, db size, in use, percentage not in
use, quota, is leader, is learner, raft term, raft index, raft applied index, errors, downgrade target version,
downgrade enabled.

The exit code is 1 if an endpoint does not respond, or if the endpoints report two cluster IDs or two working
leaders.`,
		Example: `  quorumctl endpoint status --cluster -w table
  quorumctl endpoint status --endpoints 10.0.0.1:2379,10.0.0.2:2379 -w json`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		s, err := newSurvey(run, cmd, cluster)
		if err != nil {
			return err
		}
		statuses := make([]*clientv3.StatusResponse, len(s.targets))
		failures := make([]*exit.Error, len(s.targets))
		var queries sync.WaitGroup
		for i, ep := range s.targets {
			queries.Go(func() {
				failures[i] = ask(s.Settings, ep, func(ctx context.Context, c *connection.Session) (err error) {
					statuses[i], err = apiext.StatusWithWarnings(ctx, c.ActiveConnection())
					return err
				})
			})
		}
		queries.Wait()

		var list []output.Status
		var seen []observation
		ids := make([]uint64, len(s.targets))
		failed := &exit.Error{Code: exit.Failure} // its parts are reported one by one, so it has no error of its own
		for i, ep := range s.targets {
			switch f := failures[i]; {
			case f == nil:
				ids[i] = statuses[i].Header.GetMemberId()
				list = append(list, output.Status{Endpoint: ep, Response: statuses[i]})
				seen = append(seen, observation{ep, (*pb.StatusResponse)(statuses[i])})
			case f.Code != exit.Failure:
				return f
			default:
				fmt.Fprintf(run.Stderr, "Failed to get the status of endpoint %s (%v)\n", ep, f.Err)
				failed.Hints = append(failed.Hints, f.Hints...)
			}
		}
		warnSkipped(run.Stderr, s.members, s.targets, ids)
		split := s.findSplit(seen)
		for _, row := range list {
			if problem, ok := split.outlier(row.Endpoint); ok {
				row.Response.Errors = append(row.Response.Errors, problem)
			}
		}
		if err := s.Status(list); err != nil {
			return err
		}
		switch {
		case split != nil:
			run.Stdout.Flush()
			return split.report(failed.Hints)
		case len(list) < len(s.targets):
			return failed
		}
		return nil
	}
	return cmd
}
