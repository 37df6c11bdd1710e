package program

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// NewRoot returns the command that holds all others. It has the flags that every command takes.
func (run *Run) NewRoot() *cobra.Command {
	root := run.newRoot("quorumctl")
	run.Flags.register(root)
	return root
}

// enablePrefixMatching makes `quorumctl comp 12` work, as with etcdctl. The setting is global, and commands can run concurrently.
var enablePrefixMatching = sync.OnceFunc(func() { cobra.EnablePrefixMatching = true })

func (run *Run) newRoot(name string) *cobra.Command {
	enablePrefixMatching()
	root := &cobra.Command{
		Use:                name,
		Version:            run.Version,
		DisableSuggestions: true, // explainUsage adds them
		SilenceErrors:      true, // exit.Report prints them, with hints
		SilenceUsage:       true,
		PersistentPreRunE:  run.checkRepeated,
	}
	root.SetIn(run.Stdin)
	root.SetOut(run.Stdout)
	root.SetErr(run.Stderr)
	root.SetFlagErrorFunc(FlagError)
	return root
}

// Execute runs a command line, reports its error, and returns the exit code of the process.
func (run *Run) Execute(root *cobra.Command, args []string) int {
	run.Words = args
	root.SetArgs(args)
	err := explainUsage(root, root.Execute())
	if flushErr := run.Stdout.Flush(); flushErr != nil && err == nil {
		err = exit.Errorf(exit.IO, "write output: %w", flushErr)
	}
	return exit.Report(run.Stderr, err)
}

// explainUsage adds hints to errors of cobra itself, which are about the names of commands.
func explainUsage(root *cobra.Command, err error) error {
	var explained *exit.Error
	if err == nil || errors.As(err, &explained) {
		return err
	}
	f := exit.Errorf(exit.Failure, "%w", err)
	var name string
	if n, _ := fmt.Sscanf(err.Error(), "unknown command %q", &name); n == 1 {
		if m := missing(root.Name(), name); m != nil {
			return m
		}
		if commands := meant(root, name); len(commands) > 0 {
			f.Hint("did you mean `%s %s`?", root.Name(), strings.Join(commands, "` or `"+root.Name()+" "))
		}
	}
	return f.Hint("see `%s --help`", root.Name())
}
