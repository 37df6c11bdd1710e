package diagnosis

import (
	"cmp"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/server/internal/usage"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// assumedQuota is the scale for the history of a store without a quota.
	assumedQuota = 2 << 30
	// compactionOverdue is well above the five minutes at which Kubernetes compacts its store.
	compactionOverdue = time.Hour
)

// fullest returns the member that is closest to its quota. It has no account if no member reports its store.
func (c *Cluster) fullest() (fullest Member) {
	share := func(m Member) float64 {
		return float64(m.Account.GetQuotaUsed()) / float64(cmp.Or(m.Account.GetQuota(), 1<<60))
	}
	for _, m := range c.Members {
		if m.vitals() != nil && (fullest.Account == nil || share(m) > share(fullest)) {
			fullest = m
		}
	}
	return fullest
}

// uncompacted reports whether neither the leader nor a client compacts the store.
func (c *Cluster) uncompacted(fullest Member) bool {
	m := fullest
	for _, other := range c.Members {
		if other.Leads && other.vitals() != nil {
			m = other
		}
	}
	v := m.vitals()
	last := time.UnixMilli(max(v.GetLastCompaction(), m.Started))
	return !v.GetAutoCompaction() && (v.GetCompactRevision() <= 0 || c.Now.Sub(last) > compactionOverdue)
}

// store reports a store that fills up, and names the leases, the current data or the history as the cause.
func store(c *Cluster) []finding {
	m := c.fullest()
	used, quota, history := m.Account.GetQuotaUsed(), m.Account.GetQuota(), m.vitals().GetHistoryBytes()
	filling, mostlyHistory, uncompacted := quota > 0 && used >= quota/5*4, history > used/2, c.uncompacted(m)
	if !filling && !(mostlyHistory && uncompacted && history >= cmp.Or(quota, assumedQuota)/4) {
		return nil
	}

	size := "The store holds " + display.Bytes(used)
	if quota > 0 {
		size = fmt.Sprintf("The store uses %s of its quota (%s of %s)", display.Percent(used, quota), display.Bytes(used), display.Bytes(quota))
	}
	if c.Privileged {
		if largest := c.Largest(); largest != nil {
			size += ", and " + usage.Describe(largest, used)
		}
	}
	old := fmt.Sprintf("revisions take %s (%s of the store). ", display.Bytes(history), display.Percent(history, used))
	compact := fmt.Sprintf("Run `quorumctl compaction %d` to free %s", m.Account.GetRevision(), display.Bytes(history))
	full := m.reports(peerpb.Problem_QUOTA)
	switch leases := m.vitals().GetLeaseBytes(); {
	case leases > max(history, used-history-leases):
		return []finding{newFinding(full, "quota", "", size+". Leases take "+display.Bytes(leases)+".",
			"Find the client that grants them, and revoke those that it does not need; see `quorumctl lease list`.")}
	case !mostlyHistory:
		return []finding{newFinding(full, "quota", "", size+".",
			"Find the largest prefixes with `quorumctl usage`, delete the keys that you do not need, and compact. Or raise "+
				"--quota-backend-bytes on all members.")}
	case uncompacted:
		return []finding{newFinding(full, "compaction", "", "Automatic compaction is off, and old "+old+size+".",
			compact+", and set --auto-compaction-retention on all members.")}
	}
	return []finding{newFinding(full, "compaction", "", "Compaction keeps too much history: old "+old+size+".",
		compact+", and compact more often: set or shorten --auto-compaction-retention on all members, unless a client such as "+
			"kube-apiserver compacts the store.")}
}
