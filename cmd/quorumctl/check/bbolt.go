package check

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// newBbolt is what checkPages runs. Damaged pages can crash the process that reads them, so that is a process of its own.
// It prints a line for each fault.
func newBbolt(run *program.Run) *cobra.Command {
	return &cobra.Command{
		Use:     "bbolt <file>",
		Short:   "Check the page structure of a bbolt file",
		Long:    "Check the page structure of a bbolt file and print one line for each error. `check files` includes this check.",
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

// checkPages walks the pages of a bbolt file in a process of its own and returns what it printed.
func checkPages(run *program.Run, file string) ([]string, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.Command(self, "check", "bbolt", file)
	cmd.Args[0] = "quorumctl" // the name of the file may select other commands
	cmd.Env = run.Environ
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		var exited *exec.ExitError
		if !errors.As(err, &exited) {
			return nil, fmt.Errorf("start %s: %w", self, err)
		}
		first, _, _ := strings.Cut(strings.TrimSpace(stderr.String()), "\n")
		return nil, fmt.Errorf("%s", strings.TrimPrefix(first, "Error: "))
	}
	var faults []string
	for line := range strings.Lines(stdout.String()) {
		faults = append(faults, strings.TrimSpace(line))
	}
	return faults, nil
}
