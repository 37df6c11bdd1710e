package cluster

import (
	"github.com/spf13/cobra"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

func newDowngrade(run *program.Run) *cobra.Command {
	return program.Group(&cobra.Command{
		Use:   "downgrade <subcommand>",
		Short: "Prepare an etcd cluster for a downgrade",
		Long: `Prepare an etcd cluster for a downgrade, before its binaries are replaced with an older version.

QuorumKV does not use this command, and rejects its requests. To roll back a QuorumKV upgrade, see
docs/upgrades.md#rollback. To move the data to an older etcd, save a snapshot and restore it there.`,
		Example: `  quorumctl downgrade validate 3.6
  quorumctl downgrade enable 3.6`,
	},
		newDowngradeStep(run, "validate", "Check whether an etcd cluster can be downgraded to a version", clientv3.DowngradeValidate),
		newDowngradeStep(run, "enable", "Start the downgrade of an etcd cluster to a version", clientv3.DowngradeEnable),
		newDowngradeStep(run, "cancel", "Cancel the downgrade of an etcd cluster", clientv3.DowngradeCancel),
	)
}

func newDowngradeStep(run *program.Run, name, short string, action clientv3.DowngradeAction) *cobra.Command {
	cmd := &cobra.Command{
		Use:                   name + " <version>",
		Short:                 short,
		Long:                  short + ".",
		Example:               "  quorumctl downgrade " + name + " 3.6",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
	}
	if action == clientv3.DowngradeCancel {
		cmd.Use, cmd.Example, cmd.Args = name, "  quorumctl downgrade "+name, program.NoArguments
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		version, err := downgradeTarget(action, args)
		if err != nil {
			return err
		}
		printer, s, err := connection.Open(run, cmd, output.NewDowngrades)
		if err != nil {
			return err
		}
		defer s.Close()
		ctx, cancel := s.Context()
		defer cancel()
		r, err := s.Downgrade(ctx, action, version)
		if err != nil {
			return s.ExplainWrite(err)
		}
		return printer.Downgrade(name, r)
	}
	return cmd
}

// downgradeTarget returns the version that the arguments name.
func downgradeTarget(action clientv3.DowngradeAction, args []string) (string, error) {
	problem := ""
	switch {
	case action == clientv3.DowngradeCancel:
		return "", nil
	case len(args) == 0:
		problem = "TARGET_VERSION not provided"
	case len(args) > 1:
		problem = "too many arguments"
	case args[0] == "":
		problem = "target version not provided"
	default:
		return args[0], nil
	}
	return "", exit.Errorf(exit.BadArgs, "%s", problem).Hint("specify one version, such as 3.6")
}
