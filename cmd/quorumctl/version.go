package main

import (
	"fmt"

	"github.com/spf13/cobra"

	etcdversion "go.etcd.io/etcd/api/v3/version"

	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
)

// version is set by the build of a release: -ldflags "-X main.version=1.2.3".
var version string

func (a *app) newVersion() *cobra.Command {
	return &cobra.Command{
		Use:               "version",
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

func (a *app) versionText() string {
	return fmt.Sprintf("quorumctl version: %s\nAPI version: %s\n", a.Version, etcdversion.APIVersion)
}
