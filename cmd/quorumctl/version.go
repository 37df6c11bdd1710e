package main

import (
	"fmt"

	"github.com/spf13/cobra"

	etcdversion "go.etcd.io/etcd/api/v3/version"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
)

// version is set by the build of a release: -ldflags "-X main.version=1.2.3".
var version string

func (a *app) newVersion() *cobra.Command {
	return &cobra.Command{
		Use:               "version",
		Args:              program.NoArguments,
		Short:             "Show the version of quorumctl and the etcd version it implements",
		Long:              "Show the version of quorumctl and the etcd version it implements. No server is contacted.",
		Example:           `  quorumctl version`,
		ValidArgsFunction: cobra.NoFileCompletions,
		Run: func(*cobra.Command, []string) {
			fmt.Fprint(a.Stdout, a.versionText())
		},
	}
}

func buildVersion() string { return buildinfo.Version(version) }

// versionText starts with etcd's own lines under the name etcdctl, because scripts read etcd's version from the first line.
func (a *app) versionText() string {
	own := fmt.Sprintf("quorumctl version: %s\n", a.Version)
	if a.Name == program.Etcdctl {
		return a.etcdVersionText() + own
	}
	return own + "API version: " + etcdversion.APIVersion + "\n"
}

// etcdVersionText is what etcd's tool with the program's name prints.
func (a *app) etcdVersionText() string {
	return fmt.Sprintf("%s version: %s\nAPI version: %s\n", a.Name, etcdversion.Version, etcdversion.APIVersion)
}
