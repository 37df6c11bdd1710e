package snapshots

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// choose selects the chain that covers the time limit, or else the newest one. A cluster that was replaced by then does not count. It
// refuses to choose between other clusters, or between histories of one cluster ID.
func (c *chainSource) choose() error {
	folder, at := c.repo.Path(""), c.limits.Time
	candidates, successors := c.candidates(), backup.Successors(c.heads)
	var names []string
	var replaced backup.Head // the one with the highest revision
	clusters := map[uint64]bool{}
	for _, h := range candidates {
		next, ok := successors[h.ClusterID]
		if ok && slices.ContainsFunc(candidates, func(other backup.Head) bool { return other.ClusterID == next }) {
			if replaced.Mark == nil || h.Mark.Revision >= replaced.Mark.Revision {
				replaced = h
			}
			continue
		}
		c.Head, clusters[h.ClusterID] = h, true
		names = append(names, fmt.Sprintf("%s (up to %s UTC, revision %d)", shellword.Quote(c.repo.Path(h.Name)),
			h.Mark.Time.UTC().Format(time.DateTime), h.Mark.Revision))
	}
	var f *exit.Error
	switch {
	case len(names) == 1:
		if replaced.Mark != nil && replaced.Mark.Revision > c.Mark.Revision {
			return exit.Errorf(exit.Failure, "cluster %x replaced cluster %x and has a lower revision, so it may lack that cluster's data",
				c.ClusterID, replaced.ClusterID).
				Hint("for the last state of the earlier cluster, %s", suggestRestore(c.pathOf(replaced.Name))).
				Hint("for the later cluster, specify its chain: %s", shellword.Quote(c.path()))
		}
		return c.checkSkipped()
	case len(names) == 0:
		f = exit.Errorf(exit.Failure, "%s has no complete backup", folder)
		if !at.IsZero() {
			f.Because("%s has no complete backup that began before --time", folder)
		}
		for _, h := range c.heads {
			if h.Damage != nil && (at.IsZero() || !h.Began.After(at)) {
				f.Because("%s cannot be restored: %w", c.repo.Path(h.Name), h.Damage)
			}
		}
		return f.Hint("see %s", c.statusCommand())
	case len(clusters) > 1:
		f = exit.Errorf(exit.Failure, "%s has backups of %d clusters", folder, len(clusters))
	default:
		f = exit.Errorf(exit.Failure, "%s has %d histories of cluster %x: the source of the backup lost its data, or was restored", folder,
			len(names), c.ClusterID)
	}
	return f.Hint("specify the chain to restore; the newest chains are %s", strings.Join(names, ", "))
}

// candidates returns the best chain of each lineage that began by the time limit.
func (c *chainSource) candidates() (best []backup.Head) {
	at := c.limits.Time
	for _, lineage := range backup.Lineages(c.heads) {
		before := len(best)
		for _, one := range lineage {
			h := c.heads[slices.IndexFunc(c.heads, func(h backup.Head) bool { return h.Name == one.Name })]
			// Chains overlap. The snapshot of the later one may already have writes from after that time.
			covered := len(best) > before && !best[before].Mark.Time.Before(at)
			if !at.IsZero() && (h.Began.After(at) || covered || len(best) > 0 && startedAfter(c.repo, h, at)) {
				break
			}
			best = append(best[:before], h)
		}
	}
	return best
}

// startedAfter reports whether a chain began after a time that is within the second in the chain's name.
func startedAfter(repo backup.Repository, h backup.Head, at time.Time) bool {
	switch {
	case at.Sub(h.Began) >= time.Second:
		return false
	case h.Archived:
		return h.Manifest.Started.After(at)
	}
	journal, err := h.Journal(os.DirFS(repo.Dir))
	return err == nil && journal.Started().After(at)
}
