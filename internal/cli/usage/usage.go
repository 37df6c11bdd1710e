// Package usage lays out the help of the two programs.
package usage

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// cobra keeps its template functions in a global map without a lock.
func init() { cobra.AddTemplateFunc("flagUsages", FlagUsages) }

// Tidy removes what cobra repeats on the help pages of a command and of all below it: "[flags]" after etcdctl's "[options]", and
// "[=true|false]" after every switch.
func Tidy(root *cobra.Command) {
	template := strings.ReplaceAll(root.UsageTemplate(), ".LocalFlags.FlagUsages", "flagUsages .LocalFlags")
	root.SetUsageTemplate(strings.ReplaceAll(template, ".InheritedFlags.FlagUsages", "flagUsages .InheritedFlags"))
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		if strings.Contains(cmd.Use, "[options]") {
			cmd.DisableFlagsInUseLine = true
		}
		for _, c := range cmd.Commands() {
			visit(c)
		}
	}
	visit(root)
}

func FlagUsages(fs *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("shown", pflag.ContinueOnError)
	shown.SortFlags = fs.SortFlags
	fs.VisitAll(func(f *pflag.Flag) {
		c := *f
		if c.Value.Type() == "bool" {
			c.Value = plainSwitch{c.Value}
		}
		shown.AddFlag(&c)
	})
	return shown.FlagUsages()
}

// plainSwitch is a bool that pflag describes by its name alone.
type plainSwitch struct{ pflag.Value }

func (plainSwitch) Type() string { return "boolfunc" }
