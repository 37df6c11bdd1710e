package main

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// newLinkEtcdNames is for the build of the container image, which has no ln.
func newLinkEtcdNames() *cobra.Command {
	return &cobra.Command{
		Use:     "link-etcd-names <directory>",
		Short:   "Create the symbolic links etcd, etcdctl and etcdutl beside quorumkv and quorumctl",
		Example: "  quorumctl link-etcd-names /usr/local/bin",
		Hidden:  true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return exit.Errorf(exit.BadArgs, "%s takes one argument, a directory, not %d", cmd.CommandPath(), len(args))
			}
			for _, link := range [][2]string{{"quorumkv", "etcd"}, {"quorumctl", "etcdctl"}, {"quorumctl", "etcdutl"}} {
				if err := os.Symlink(link[0], filepath.Join(args[0], link[1])); err != nil {
					return err
				}
			}
			return nil
		},
	}
}
