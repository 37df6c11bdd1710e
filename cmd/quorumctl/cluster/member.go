package cluster

import (
	"github.com/spf13/cobra"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

func newMember(run *program.Run) *cobra.Command {
	return program.Group(&cobra.Command{
		Use:     "member <subcommand>",
		Short:   "Manage cluster membership",
		Long:    "List, add, promote, update and remove the members of the cluster.",
		Example: `  quorumctl member list -w table`,
	}, newMemberList(run), newMemberAdd(run), newMemberPromote(run), newMemberRemove(run), newMemberUpdate(run))
}

func newMemberList(run *program.Run) *cobra.Command {
	var consistency string
	cmd := &cobra.Command{
		Use:   "list",
		Args:  program.NoArguments,
		Short: "List the members of the cluster",
		Long: "List the members of the cluster.\n\nThe columns of the simple format are: ID, Status, Name, Peer Addrs, " +
			"Client Addrs, Is Learner.",
		Example: `  quorumctl member list
  quorumctl member list -w json --hex
  quorumctl member list --consistency s`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&consistency, "consistency", "l", connection.ConsistencyUsage)
	program.CompleteFlag(cmd, "consistency", "l", "s")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		serializable, err := connection.ParseConsistency(consistency)
		if err != nil {
			return err
		}
		printer, s, err := connection.OpenToRead(run, cmd, output.NewMembers, serializable)
		if err != nil {
			return err
		}
		defer s.Close()
		var opts []clientv3.OpOption
		if serializable {
			opts = append(opts, clientv3.WithSerializable())
		}
		ctx, cancel := s.Context()
		defer cancel()
		r, err := s.MemberList(ctx, opts...)
		if err != nil {
			return s.Explain(err)
		}
		return printer.MemberList(r)
	}
	return cmd
}
