package cluster

import (
	"github.com/spf13/cobra"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

func newAlarm(run *program.Run) *cobra.Command {
	return program.Group(&cobra.Command{
		Use:   "alarm <subcommand>",
		Short: "List or clear alarms",
		Long: `List or clear alarms.

NOSPACE means that the storage quota is reached, or that the disk of a member that the quorum needs is nearly full.
With --auto-leader-placement=false, the leader is always needed. The cluster then rejects writes that add data. A
QuorumKV member clears its alarm automatically when it has enough space again.`,
		Example: `  quorumctl alarm list
  quorumctl alarm disarm`,
	}, newAlarmList(run), newAlarmDisarm(run))
}

func newAlarmList(run *program.Run) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "list",
		Short:             "List active alarms",
		Long:              "List active alarms. The command prints nothing if no alarm is active.",
		Example:           `  quorumctl alarm list -w fields`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return runAlarm(run, cmd, args, func(s *connection.Session) (*clientv3.AlarmResponse, error) {
			ctx, cancel := s.Context()
			defer cancel()
			return s.AlarmList(ctx)
		})
	}
	return cmd
}

func newAlarmDisarm(run *program.Run) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "disarm",
		Short: "Clear all alarms",
		Long: `Clear all alarms, and list the alarms that were active.

A member whose disk is still full gets its alarm again within a second.`,
		Example:           `  quorumctl alarm disarm`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return runAlarm(run, cmd, args, func(s *connection.Session) (*clientv3.AlarmResponse, error) {
			ctx, cancel := s.Context()
			defer cancel()
			return s.AlarmDisarm(ctx, &clientv3.AlarmMember{})
		})
	}
	return cmd
}

func runAlarm(run *program.Run, cmd *cobra.Command, args []string,
	call func(*connection.Session) (*clientv3.AlarmResponse, error)) error {
	if len(args) != 0 {
		return exit.Errorf(exit.BadArgs, "alarm %s command accepts no arguments", cmd.Name()).
			Hint("the command applies to all alarms of the cluster: %s alarm %s", program.Invocation(cmd), cmd.Name())
	}
	printer, s, err := connection.Open(run, cmd, output.NewAlarms)
	if err != nil {
		return err
	}
	defer s.Close()
	r, err := call(s)
	if err != nil {
		return s.Explain(err)
	}
	return printer.Alarms(r)
}
