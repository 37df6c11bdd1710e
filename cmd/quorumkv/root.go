package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/internal/cli/settings"
	"github.com/quorumkv/quorumkv/internal/cli/spelling"
	"github.com/quorumkv/quorumkv/internal/cli/usage"
	"github.com/quorumkv/quorumkv/internal/cli/values"
	"github.com/quorumkv/quorumkv/server"
)

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "quorumkv [flags]",
		Short: "Run one member of a QuorumKV cluster",
		Long: `quorumkv runs one member of a QuorumKV cluster, a replicated key-value store that implements the etcd v3 API.
Without flags, it starts a single-member cluster on http://127.0.0.1:2379 and stores its data in ./default.quorumkv.

Flags use etcd's names. Each flag can also be set as an environment variable (QUORUMKV_DATA_DIR or ETCD_DATA_DIR for
--data-dir) or as a key in a YAML file (--config-file). The order of precedence, from highest to lowest, is: flags,
QUORUMKV_* variables, ETCD_* variables, the configuration file, and defaults set by an image or a package
(QUORUMKV_DEFAULT_*).

etcd settings that have no effect in QuorumKV are ignored with a warning. Other unsupported etcd settings are rejected
with an error that says what to do instead.

Under the name etcd, for example through a symbolic link, a new data directory keeps its files below member/, as etcd does.
Under that name and in a takeover, flags and environment variables that etcd would ignore beside its file are refused.

Exit status: 0 after SIGINT or SIGTERM, 2 if the configuration is invalid or the process has crashed, 1 after any other failure.
With --dry-run, 0 means that nothing was found that would prevent the start.`,
		Example: `  # Start a single member with its data in the current directory
  quorumkv

  # Start a three-member cluster on this machine
  quorumkv cluster

  # Bootstrap the first member of a cluster on three machines
  quorumkv --name n1 --data-dir /var/lib/quorumkv \
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://10.0.0.1:2379 \
    --listen-peer-urls http://10.0.0.1:2380 --initial-advertise-peer-urls http://10.0.0.1:2380 \
    --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380

  # Add a fourth member to that cluster
  quorumkv --name n4 --data-dir /var/lib/quorumkv --join http://10.0.0.1:2379 \
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://10.0.0.4:2379 \
    --listen-peer-urls http://10.0.0.4:2380

  # Check, while etcd is still running, that this member can take over its data
  quorumkv --config-file /etc/etcd/etcd.conf.yml --dry-run

  # Read the settings from a file and enable debug logging
  quorumkv --config-file /etc/quorumkv.yaml --log-level debug`,
		Version:       buildVersion(),
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetVersionTemplate(versionText(namedEtcd()))
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return flagError(cmd.Flags(), err) })
	root.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		if token := cmd.Flags().Lookup(secretFlag); token.Changed && token.Value.String() == "" { // the argument is probably the token
			return usageError{fmt.Errorf("--%s is empty, and an argument follows: remove the space after =", secretFlag)}
		}
		var commands []string
		for _, c := range cmd.Commands() {
			commands = append(commands, c.Name())
		}
		hint := spelling.Suggest(args[0], commands, "%q")
		if _, err := values.Switch(args[0]); err == nil {
			hint = "; a boolean flag takes its value after =, as in --enable-pprof=false"
		}
		err := settings.Check(cmd.Flags(), os.Environ(), namedEtcd())
		return usageError{errors.Join(fmt.Errorf("%q is neither a flag nor a command%s", args[0], hint), err)}
	}
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if dry, _ := cmd.Flags().GetBool(dryRunFlag); dry {
			return dryRun(cmd.Context(), cmd.OutOrStdout(), cmd.Flags())
		}
		err := runServer(cmd.Flags(), os.Environ())
		if server.Misconfigured(err) {
			return usageError{err} // one that only shows once the data directory is open
		}
		return err
	}
	settings.AddFlags(root.Flags())
	root.Flags().Bool(dryRunFlag, false, "print what a start would do and what would prevent it, and change nothing; works beside a running etcd")
	root.InitDefaultHelpFlag()
	root.InitDefaultVersionFlag()
	addCompletions(root)
	root.AddCommand(newCluster(), newVersion())
	usage.Tidy(root)
	groupFlagsInHelp(root)
	return root
}

func addCompletions(root *cobra.Command) {
	words := map[string][]string{
		"initial-cluster-state": {server.ClusterStateNew, server.ClusterStateExisting},
		"log-level":             {"debug", "info", "warn", "error"},
		"log-format":            {server.LogFormatJSON, server.LogFormatEtcdJSON, server.LogFormatText},
		"metrics":               {settings.MetricsBasic, settings.MetricsExtensive},
	}
	err := errors.Join(root.MarkFlagDirname("data-dir"), root.MarkFlagDirname("wal-dir"),
		root.MarkFlagFilename("config-file", "yaml", "yml", "json"))
	for name, choices := range words {
		err = errors.Join(err, root.RegisterFlagCompletionFunc(name,
			cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp)))
	}
	if err != nil {
		panic(fmt.Sprintf("completion for a flag that does not exist: %v", err))
	}
}
