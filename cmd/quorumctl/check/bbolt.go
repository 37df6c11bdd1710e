package check

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// newBbolt runs bbolt's own consistency check, which damaged pages can crash.
func newBbolt(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:     "bbolt <file>",
		Short:   "Check the page structure of a bbolt file",
		Long:    "Check the page structure of a bbolt file and print one line for each error.",
		Example: `  quorumctl check bbolt n1.quorumkv/state/0000000000000001/db`,
		Hidden:  true,
		RunE: datadir.Command(func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return fmt.Errorf("check bbolt takes one argument, a file, not %d", len(args))
			}
			return backend.CheckPages(args[0], func(fault error) {
				fmt.Fprintln(run.Stdout, strings.ReplaceAll(fault.Error(), "\n", " "))
			})
		}),
	}
}
