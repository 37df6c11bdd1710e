package snapshots

import (
	"cmp"

	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// namesOneOfSeveral reports whether the flags select one member of a larger cluster, as scripts for etcdctl 3.5 and earlier do.
func (f *restoreFlags) namesOneOfSeveral() bool {
	cluster, err := values.Members(f.cluster)
	return err == nil && len(cluster) > 1 && f.name != ""
}

// restoreMemberAsEtcdctl gives the flags of quorumctl's restore etcd's defaults, and restores one member.
func restoreMemberAsEtcdctl(run *program.Run, f restoreFlags, given *pflag.FlagSet, file string) error {
	for _, flag := range []string{"time", "revision", "without-auth"} {
		if given.Changed(flag) {
			return exit.Errorf(exit.BadArgs, "--%s is not supported when one member of several is restored", flag).
				Hint("run the restore once without --name and --initial-advertise-peer-urls, and copy the resulting directories to " +
					"the members' machines")
		}
	}
	if f.exact && f.bump > 0 {
		return errExactAndBump()
	}
	f.markCompacted = f.markCompacted && given.Changed("mark-compacted")
	f.peerURLs = cmp.Or(f.peerURLs, defaultPeerURL)
	if !given.Changed("initial-cluster-token") {
		f.token = defaultToken
	}
	return restoreMember(run, f, file)
}
