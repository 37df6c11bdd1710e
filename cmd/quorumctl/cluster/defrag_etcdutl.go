package cluster

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// NewEtcdutlDefrag returns the command defrag for the name etcdutl. As with etcd's tool, standard output stays empty and every error
// has exit code 1.
func NewEtcdutlDefrag(run *program.Run) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "defrag --data-dir <directory>",
		Short: "Defragment the data directory of a stopped member",
		Long: "Shrink the state file of a stopped member by rewriting it. The disk needs space for a second copy of the data.\n" +
			"An interrupted run loses nothing and can be repeated.",
		Example:               "  etcdutl defrag --data-dir /var/lib/etcd",
		DisableFlagsInUseLine: true,
		Args:                  program.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			if dir == "" {
				return exit.Errorf(exit.Failure, "--data-dir is missing").Hint("specify the directory that the server's --data-dir points to")
			}
			made, err := defragDir(run, dir)
			if explained := new(exit.Error); errors.As(err, &explained) {
				return explained.WithCode(exit.Failure)
			}
			if err == nil {
				output.WriteDefragmented(run.Stderr, dir, made.Before, made.After)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "data directory of a stopped member (required)")
	return cmd
}
