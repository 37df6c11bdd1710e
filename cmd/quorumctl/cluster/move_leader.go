package cluster

import (
	"context"

	"github.com/spf13/cobra"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

func newMoveLeader(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:   "move-leader <transferee-member-id or name>",
		Short: "Transfer leadership to another member",
		Long: "Transfer leadership to another voting member, for example before maintenance on the leader's machine. The current\n" +
			"leader must be one of the endpoints. `quorumctl member list` shows member IDs and names.",
		Example:               `  quorumctl move-leader 8e9e05c52164694d`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return exit.Errorf(exit.BadArgs, "move-leader command needs 1 argument").
					Hint("for example: quorumctl move-leader 8e9e05c52164694d")
			}
			printer, set, err := connection.Prepare(run, cmd, output.NewLeaders)
			if err != nil {
				return err
			}
			leader, err := findLeader(set)
			if err != nil {
				return err
			}
			s, f := set.Open([]string{leader.endpoint})
			if f != nil {
				return f
			}
			defer s.Close()
			ctx, cancel := s.Context()
			defer cancel()
			var target uint64
			var r *clientv3.MoveLeaderResponse
			// A leader that does not apply entries serves no linearizable read. Its own list has all members to which it can transfer.
			member := memberArg{text: args[0], badID: "%w", lookup: []clientv3.OpOption{clientv3.WithSerializable()}}
			f = member.change(ctx, s, func(id uint64) (err error) {
				target = id
				r, err = s.MoveLeader(ctx, id)
				return err
			})
			if f != nil {
				return f
			}
			return printer.MoveLeader(leader.id, target, r)
		},
	}
}

// leader is the member that says of itself that it leads.
type leader struct {
	id       uint64
	endpoint string
}

// findLeader asks the endpoints one after the other. It reports an endpoint that does not answer only if no other endpoint leads.
func findLeader(s connection.Settings) (leader, error) {
	var failed *exit.Error
	var others []string // that answered
	for _, ep := range s.Spec.Endpoints {
		var found leader
		f := ask(s, ep, func(ctx context.Context, c *connection.Session) error {
			r, err := c.Status(ctx, ep)
			if err == nil && r.Leader != 0 && r.Leader == r.Header.GetMemberId() {
				found = leader{r.Leader, ep}
			}
			return err
		})
		switch {
		case found.id != 0:
			return found, nil
		case f == nil:
			others = append(others, ep)
		case failed == nil:
			failed = f
		}
	}
	if failed != nil && len(others) > 0 {
		failed.Hint("%s, but the leader is not among them", connection.Answering(others))
	}
	if failed != nil {
		return leader{}, failed
	}
	return leader{}, exit.Errorf(exit.BadArgs, "no leader endpoint given at %v", s.Spec.Endpoints).
		Hint("include the leader in --endpoints; `quorumctl endpoint status --cluster -w table` shows which member is the leader")
}
