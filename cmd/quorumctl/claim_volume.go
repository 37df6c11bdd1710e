package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/sys/volume"
)

// newClaimVolume is for the container image: the server runs the command, and the build of the image runs it with --permit.
func newClaimVolume() *cobra.Command {
	var permit bool
	cmd := &cobra.Command{
		Use:     volume.Command + " <directory>",
		Short:   "Make the user of this process the owner of an empty container volume",
		Example: "  quorumctl " + volume.Command + " /etcd-data",
		Hidden:  true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return exit.Errorf(exit.BadArgs, "%s takes one argument, a path, not %d", cmd.CommandPath(), len(args))
			}
			do := volume.Volume
			if permit {
				do = volume.Permit
			}
			if err := do(args[0]); err != nil {
				return fmt.Errorf("%s: %w", cmd.CommandPath(), err)
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&permit, "permit", false, "allow the program at the given path to take ownership of volumes")
	return cmd
}
