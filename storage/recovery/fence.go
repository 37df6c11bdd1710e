package recovery

import (
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/fencefile"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Former describes the old cluster as of the last entry that is kept.
func (s *Source) Former() fencefile.Former {
	peers := slices.DeleteFunc(slices.Clone(s.Members()), func(m apply.Member) bool { return m.ID == s.self.ID })
	return fencefile.Former{ClusterID: s.id.ClusterID, Self: s.self, LastTerm: s.plan.Term, LastIndex: s.plan.Index, Peers: peers}
}

// writeFence records that the new cluster replaces the old one, and the clusters that the old one replaced.
func (s *Source) writeFence(to env.FS, cluster uint64, surveyed bool) error {
	if s.plan.Removed || s.plan.Refused != "" {
		return nil // the old cluster went on without this data
	}
	fence := s.fence
	// A source with a pending fence has never run, so the cluster to replace is still the one before it.
	if fence.Pending == nil {
		former := s.Former()
		// If a cluster of one has other members after all, this data is stale, and must not stop them.
		if len(former.Peers) > 0 {
			fence.Clusters = append(slices.Clone(fence.Clusters), former.ClusterID)
		}
		if !surveyed {
			fence.Pending = &former
		}
	}
	if len(fence.Clusters) == 0 {
		return nil
	}
	return fencefile.Write(to, cluster, fence)
}
