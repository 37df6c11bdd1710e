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
		Long: `quorumkv runs one member of a QuorumKV cluster: a replicated key-value store that speaks the etcd v3 API.
Without flags it is a cluster of one on http://127.0.0.1:2379 with its data in ./default.quorumkv.

Flags have etcd's names. Each may also be given in the environment (--data-dir as QUORUMKV_DATA_DIR or ETCD_DATA_DIR)
or as a key of a YAML file (--config-file). A flag goes before the environment, the environment before the file, and
the file before what an image or a package sets (QUORUMKV_DEFAULT_DATA_DIR).
Settings of etcd that change nothing here are passed over with a warning. Others that QuorumKV does not support are
refused, with a hint what to do instead.

Exit status: 0 after SIGINT or SIGTERM, 2 when the configuration is wrong, 1 after any other failure.`,
		Example: `  # a single node in the current directory
  quorumkv

  # three nodes on this machine, with one command
  quorumkv cluster

  # the first of three machines
  quorumkv --name n1 --data-dir /var/lib/quorumkv \
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://10.0.0.1:2379 \
    --listen-peer-urls http://10.0.0.1:2380 --initial-advertise-peer-urls http://10.0.0.1:2380 \
    --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380

  # one more machine joins their cluster
  quorumkv --name n4 --data-dir /var/lib/quorumkv --join http://10.0.0.1:2379 \
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://10.0.0.4:2379 \
    --listen-peer-urls http://10.0.0.4:2380

  # everything from a file, with more detailed logs
  quorumkv --config-file /etc/quorumkv.yaml --log-level debug`,
		Version:       buildVersion(),
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetVersionTemplate(versionText())
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return flagError(cmd.Flags(), err) })
	root.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		var commands []string
		for _, c := range cmd.Commands() {
			commands = append(commands, c.Name())
		}
		hint := spelling.Suggest(args[0], commands, "%q")
		if _, err := values.Switch(args[0]); err == nil {
			hint = "; a switch takes its value with =, such as --enable-pprof=false"
		}
		_, _, err := settings.Load(cmd.Flags(), os.Environ())
		return usageError{errors.Join(fmt.Errorf("%q is neither a flag nor a command%s", args[0], hint), err)}
	}
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		err := runServer(cmd.Flags(), os.Environ())
		if server.Misconfigured(err) {
			return usageError{err} // one that only shows once the data directory is open
		}
		return err
	}
	settings.AddFlags(root.Flags())
	root.InitDefaultHelpFlag()
	root.InitDefaultVersionFlag()
	addCompletions(root)
	root.AddCommand(newCluster(), newVersion())
	usage.Tidy(root)
	return root
}

func addCompletions(root *cobra.Command) {
	words := map[string][]string{
		"initial-cluster-state": {server.ClusterStateNew, server.ClusterStateExisting},
		"log-level":             {"debug", "info", "warn", "error"},
		"log-format":            {server.LogFormatJSON, server.LogFormatEtcdJSON, server.LogFormatText},
		"metrics":               {settings.MetricsBasic, settings.MetricsExtensive},
	}
	err := errors.Join(root.MarkFlagDirname("data-dir"), root.MarkFlagFilename("config-file", "yaml", "yml", "json"))
	for name, choices := range words {
		err = errors.Join(err, root.RegisterFlagCompletionFunc(name,
			cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp)))
	}
	if err != nil {
		panic(fmt.Sprintf("completion for a flag that does not exist: %v", err))
	}
}
