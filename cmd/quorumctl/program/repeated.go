package program

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// overridable are the flags that select a mode. Aliases and scripts repeat them to override a default, which loses nothing.
var overridable = []string{"write-out", "consistency", "order", "sort-by"}

// unrepeatable are the flags that look as if their values added up, and of which a dropped value leaves a part of the work undone.
var unrepeatable = []string{"prefix", "dest-prefix", "peer-urls", "inject", "heal"}

// checkRepeated finds each flag that names a file, key or address, and of which a later value has replaced an earlier one. Most get only a
// warning, because that is how a script overrides an alias. The messages omit the values, which may be passwords.
func (run *Run) checkRepeated(cmd *cobra.Command, _ []string) (err error) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.AddFlagSet(cmd.Flags())
	warned := slices.Clone(overridable)
	_ = flags.ParseAll(run.Words, func(f *pflag.Flag, value string) error { // cobra has already reported errors
		replaced := f.Value.Type() == "string" && value != "" && value != f.Value.String()
		switch {
		case !replaced || slices.Contains(warned, f.Name):
		case slices.Contains(unrepeatable, f.Name):
			err = exit.Errorf(exit.BadArgs, "--%s is given more than once, but takes one value", f.Name).Hint("give --%s once", f.Name)
		default:
			run.Warnf("--%s is given more than once, and only its last value is used", f.Name)
			warned = append(warned, f.Name)
		}
		return nil
	})
	return err
}
