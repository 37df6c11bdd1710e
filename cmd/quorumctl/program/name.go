package program

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// The names of etcd's tools, under which images and packages also install quorumctl.
const (
	Etcdctl = "etcdctl"
	Etcdutl = "etcdutl"
)

// NameOf returns the name under which the program was started, given its first argument.
func NameOf(arg0 string) string { return strings.TrimSuffix(filepath.Base(arg0), ".exe") }

// NewEtcdutlRoot returns the root command for the name etcdutl. Like etcd's tool, it has no connection flags and ignores the
// environment variables of quorumctl and etcdctl.
func (run *Run) NewEtcdutlRoot() *cobra.Command {
	run.Environ = slices.DeleteFunc(slices.Clone(run.Environ), func(variable string) bool {
		return slices.ContainsFunc(environPrefixes, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	})
	root := run.newRoot(Etcdutl)
	flags := root.PersistentFlags()
	flags.StringVarP(&run.Flags.format, "write-out", "w", "simple", "output format: fields, json, simple or table")
	flags.Duration("timeout", 10*time.Second, "ignored: a command fails at once if a server is using the files")
	return root
}
