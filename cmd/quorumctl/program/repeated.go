package program

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// overridable are the flags that select a mode. Aliases and scripts repeat them to override a default, which loses nothing.
var overridable = []string{"write-out", "consistency", "order", "sort-by"}

// warnRepeated warns of each flag that names a file, key or address, and of which a later value has replaced an earlier one. That is
// not an error, because etcdctl accepts it. The warning omits the values, which may be passwords.
func (run *Run) warnRepeated(cmd *cobra.Command, _ []string) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.AddFlagSet(cmd.Flags())
	warned := slices.Clone(overridable)
	_ = flags.ParseAll(run.Words, func(f *pflag.Flag, value string) error { // cobra has already reported errors
		if f.Value.Type() == "string" && value != "" && value != f.Value.String() && !slices.Contains(warned, f.Name) {
			run.Warnf("--%s is given more than once, and only its last value is used", f.Name)
			warned = append(warned, f.Name)
		}
		return nil
	})
}
