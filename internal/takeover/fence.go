package takeover

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/fencefile"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// Fence says which clusters a member refuses, because its own cluster has replaced them.
type Fence struct {
	Clusters []uint64
	// Problem is set if the file cannot be read. The member then starts without the fence.
	Problem string

	changed bool // the file has something else
}

// InheritedFence returns the fence of a member that joins a cluster which has replaced these clusters.
func InheritedFence(clusters []uint64) Fence {
	return Fence{Clusters: clusters, changed: len(clusters) > 0}
}

// CheckFence returns the fence with which the member in these files may start, and changes nothing on disk. It fails if the member was
// recovered from a cluster that still works. The decision may be nil.
func (c Config) CheckFence(ctx context.Context, member env.FS, decision *Decision) (f Fence, err error) {
	id, err := wal.LoadIdentity(member)
	if err != nil {
		return Fence{}, nil // there is no member yet, or raftnode reports the error
	}
	stored, err := fencefile.Load(member, id.ClusterID)
	f.Clusters, f.changed = stored.Clusters, stored.Pending != nil
	switch {
	case err != nil:
		f.Problem = fmt.Sprintf("cannot read %s, so this member does not stop the members of the clusters that a recovery replaced: %v. "+
			"Copy the file from another member, or remove it if those members are gone, and restart this member",
			member.MapPath(datadir.Supersedes), err)
		c.Logger.Warn(f.Problem)
	case stored.Pending == nil:
	case !sameAddress(ctx, stored.Pending.Self.PeerURLs, c.PeerURLs):
		if err := c.surveyFromElsewhere(ctx, *stored.Pending); err != nil {
			return Fence{}, err
		}
		f.Clusters = nil
		c.Logger.Warn("this recovered member has none of its former peer URLs, so it runs as a copy, and does not stop the members of its "+
			"former cluster", "former-peer-urls", strings.Join(stored.Pending.Self.PeerURLs, ","))
	default:
		c.Publish(Status{})
		if err := c.survey(ctx, recovering, *stored.Pending); err != nil {
			return Fence{}, err
		}
	}
	// There is no file if etcd's data was forced, or if an earlier release forced the member.
	if decision != nil && decision.Forced && !slices.Contains(f.Clusters, decision.FormerClusterID) {
		f.Clusters = append(f.Clusters, decision.FormerClusterID)
		f.changed = f.Problem == "" // a later recovery reads only the file
	}
	return f, nil
}

// Store makes the fence durable. It must be called after the last check that can refuse the start, and before the node is opened.
func (f Fence) Store(member env.FS, cluster uint64) error {
	switch {
	case !f.changed:
		return nil
	case len(f.Clusters) == 0:
		return remove(member, datadir.Supersedes)
	}
	return ballast.Spend(member, func() error { return fencefile.Write(member, cluster, fencefile.Fence{Clusters: f.Clusters}) })
}

// sameAddress reports whether the lists have a URL in common, with or without TLS.
func sameAddress(ctx context.Context, a, b []string) bool {
	plain := func(url string) string { return strings.Replace(url, "s://", "://", 1) }
	return slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return peerurl.Equivalent(ctx, plain(x), plain(y)) })
	})
}
