package program

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// clusterFlags select a cluster and reach it. Passwords and tokens are never printed.
var clusterFlags = []string{
	"endpoints", "discovery-srv", "discovery-srv-name", "insecure-discovery", "cacert", "cert", "key", "insecure-transport",
	"insecure-skip-tls-verify",
}

// setByEnviron marks a flag that an environment variable has set, and will set for the next command too.
const setByEnviron = "set-by-environ"

// Invocation returns how a printed command must begin to reach the same cluster as cmd. Every suggested command that changes a cluster
// begins with it, because a plain "quorumctl" would change whichever cluster has the default endpoint.
func Invocation(cmd *cobra.Command) string {
	return "quorumctl" + givenFlags(cmd.InheritedFlags(), func(name string) bool { return slices.Contains(clusterFlags, name) })
}

// OwnFlags returns the flags of cmd itself that the command line has given, each after a space.
func OwnFlags(cmd *cobra.Command) string {
	return givenFlags(cmd.LocalFlags(), func(name string) bool { return !secret(name) })
}

func givenFlags(flags *pflag.FlagSet, wanted func(name string) bool) (words string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if _, fromEnviron := f.Annotations[setByEnviron]; !f.Changed || fromEnviron || !wanted(f.Name) {
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			words += " " + shellword.Quote("--"+f.Name+"="+value)
		}
	})
	return words
}
