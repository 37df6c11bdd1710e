package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
)

func newEndpointStatus(run *program.Run, cluster *bool) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the version, database size, leader and Raft progress of each endpoint",
		Long: `Show the version, database size, leader and Raft progress of each endpoint.

The columns of the simple format are: endpoint, ID, version, storage version, db size, in use, percentage not in
use, quota, is leader, is learner, raft term, raft index, raft applied index, errors, downgrade target version,
downgrade enabled.

The exit code is 1 if an endpoint does not respond, or if the endpoints report two cluster IDs, two working leaders,
or two processes with one member ID.`,
		Example: `  quorumctl endpoint status --cluster -w table
  quorumctl endpoint status --endpoints 10.0.0.1:2379,10.0.0.2:2379 -w json`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s, err := newEndpointSet(run, cmd, args, cluster)
		if err != nil {
			return err
		}
		result := s.judge(survey.Questions{Status: true})
		split, failures := result.Split, s.explain(result, func(w judge.Witness) error { return w.StatusErr })
		var list []output.Status
		ids := make([]uint64, len(s.targets))
		failed := &exit.Error{Code: exit.Failure} // its parts are reported one by one, so it has no error of its own
		for i, ep := range s.targets {
			switch f := failures[i]; {
			case f == nil:
				ids[i] = result.Witnesses[i].Member()
				list = append(list, statusRow(result.Witnesses[i], split))
			case f.Code != exit.Failure:
				return f
			default:
				fmt.Fprintf(run.Stderr, "Failed to get the status of endpoint %s (%v)\n", ep, f.Err)
				failed.Hints = append(failed.Hints, f.Hints...)
			}
		}
		skipped := checkSkipped(run.Stderr, s.members, s.targets, ids)
		if err := s.Status(list); err != nil {
			return err
		}
		switch {
		case split != nil:
			run.Stdout.Flush()
			return splitError(split, failed.Hints)
		case len(list) < len(s.targets):
			return failed
		}
		return skipped
	}
	return cmd
}

func statusRow(w judge.Witness, split *judge.Split) output.Status {
	response := (*clientv3.StatusResponse)(w.Status)
	for _, warning := range w.Warnings {
		response.Errors = append(response.Errors, "warning: "+warning)
	}
	if problem, ok := split.Outlier(w.Endpoint); ok {
		response.Errors = append(response.Errors, problem)
	}
	return output.Status{Endpoint: w.Endpoint, Response: response}
}
