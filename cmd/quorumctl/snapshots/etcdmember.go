//go:build !windows

package snapshots

import (
	"cmp"
	"context"
	"crypto/sha1"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/cli/values"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// etcdMember returns the member that --name selects from --initial-cluster. The IDs are the ones that etcd's restore computes, so
// that members agree whichever tool restored them.
func (f *restoreFlags) etcdMember() (r takeover.Restored, err error) {
	cluster, err := values.Members(f.cluster)
	if err != nil {
		return r, exit.Errorf(exit.Failure, "--initial-cluster: %w", err)
	}
	if r.Voters, err = asMembers(cluster, exit.Failure); err != nil {
		return r, err
	}
	for i, m := range r.Voters {
		r.Voters[i].ID = etcdID([]byte(strings.Join(m.PeerURLs, "") + f.token))
	}
	slices.SortFunc(r.Voters, func(a, b apply.Member) int { return cmp.Compare(a.ID, b.ID) })
	var ids []byte
	for _, m := range r.Voters {
		ids = binary.BigEndian.AppendUint64(ids, m.ID)
	}
	r.ClusterID = etcdID(ids)

	i := slices.IndexFunc(r.Voters, func(m apply.Member) bool { return m.Name == f.name })
	if i < 0 {
		return r, exit.Errorf(exit.Failure, "--name %q is not in --initial-cluster %q", f.name, f.cluster).
			Hint("list every member in --initial-cluster as NAME=PEER-URL, and select one with --name")
	}
	r.MemberID = r.Voters[i].ID
	return r, f.checkAdvertised(r.Voters[i].PeerURLs)
}

// etcdID is the first eight bytes of a SHA-1 hash.
func etcdID(data []byte) uint64 {
	sum := sha1.Sum(data)
	return binary.BigEndian.Uint64(sum[:])
}

// checkAdvertised compares --initial-advertise-peer-urls with the URLs that --initial-cluster lists for the member. A difference usually
// means that --name is another machine's.
func (f *restoreFlags) checkAdvertised(listed []string) error {
	covers := func(all, some []string) bool {
		return !slices.ContainsFunc(some, func(u string) bool { return !peerurl.Contains(context.Background(), all, u) })
	}
	if own := values.List(f.peerURLs); covers(own, listed) && covers(listed, own) {
		return nil
	}
	want := strings.Join(listed, ",")
	return exit.Errorf(exit.Failure, "--initial-cluster has %s for %s, but --initial-advertise-peer-urls is %q", want,
		display.Text(f.name), f.peerURLs).
		Hint("check --name, or specify --initial-advertise-peer-urls %s", shellword.Quote(want))
}
