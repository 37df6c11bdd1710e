package snapshots

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// clusterFlags are the flags that etcd's form of the restore does not support.
var clusterFlags = []string{"time", "revision", "without-auth"}

// isEtcdForm reports whether a restore under the name etcdctl is etcd's, which restores one member. The others need something that
// etcd lacks: the directories of several members, a continuous backup, a bucket, or one of clusterFlags.
func (f *restoreFlags) isEtcdForm(given *pflag.FlagSet, file string) bool {
	cluster, err := values.Members(f.cluster)
	if err != nil || len(cluster) > 1 {
		return err == nil && f.name != ""
	}
	info, err := os.Stat(file)
	isFile := !objstore.IsURL(file) && (err != nil || !info.IsDir())
	return isFile && !slices.ContainsFunc(clusterFlags, given.Changed)
}

// restoreMemberAsEtcdctl gives the flags of quorumctl's restore etcd's defaults, and restores one member. Unlike etcd, it derives the
// omitted flags of a single member from the given ones, because released versions did.
func restoreMemberAsEtcdctl(run *program.Run, f restoreFlags, given *pflag.FlagSet, file string) error {
	if i := slices.IndexFunc(clusterFlags, given.Changed); i >= 0 {
		return exit.Errorf(exit.BadArgs, "--%s is not supported when one member of several is restored", clusterFlags[i]).
			Hint("run the restore once without --name and --initial-advertise-peer-urls, and copy the resulting directories to " +
				"the members' machines")
	}
	cluster, _ := values.Members(f.cluster) // isEtcdForm has parsed it
	if !given.Changed("mark-compacted") {
		f.markCompacted = f.bump > 0 && len(cluster) <= 1
	}
	if !given.Changed("initial-cluster-token") {
		f.token = defaultToken
	}
	if len(cluster) == 1 {
		f.name, f.peerURLs = cmp.Or(f.name, cluster[0].Name), cmp.Or(f.peerURLs, strings.Join(texts(cluster[0].PeerURLs), ","))
	}
	f.name, f.peerURLs = cmp.Or(f.name, defaultName), cmp.Or(f.peerURLs, defaultPeerURL)
	if len(cluster) == 0 {
		f.cluster = f.name + "=" + strings.Join(values.List(f.peerURLs), ","+f.name+"=")
	}
	return restoreMember(run, f, given, file)
}
