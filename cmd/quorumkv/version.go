package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
	etcdversion "go.etcd.io/etcd/api/v3/version"

	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
)

// deploy/package/dist.sh sets both with -ldflags "-X main.version=1.2.3 -X main.commit=...".
var version, commit string

func newVersion() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Show the QuorumKV version and the etcd version it implements",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usageError{fmt.Errorf("version takes nothing, not %q", args[0])}
			}
			return nil
		},
		Run: func(cmd *cobra.Command, _ []string) { fmt.Fprint(cmd.OutOrStdout(), versionText(namedEtcd())) },
	}
}

func buildVersion() string { return buildinfo.Version(version) }

// versionText starts with etcd's own lines if etcdFirst is set, because scripts read etcd's version from the first line.
func versionText(etcdFirst bool) string {
	own := fmt.Sprintf("quorumkv Version: %s\n", buildVersion())
	text := fmt.Sprintf("etcd Version: %s\n", etcdversion.Version)
	sha := commit
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				sha = s.Value
			}
		}
	}
	if sha != "" {
		text += fmt.Sprintf("Git SHA: %s\n", sha)
	}
	text += fmt.Sprintf("Go Version: %s\nGo OS/Arch: %s/%s\n", runtime.Version(), runtime.GOOS, runtime.GOARCH)
	if etcdFirst {
		return text + own
	}
	return own + text
}
