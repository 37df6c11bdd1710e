package snapshots

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup"
)

// chooseChain returns the chain of a folder that covers a time, or the newest if the time is zero. It refuses to choose between
// clusters, or between histories of one cluster ID.
func chooseChain(repo backup.Repository, heads []backup.Head, at time.Time) (backup.Head, error) {
	folder := repo.Path("")
	var chosen backup.Head
	var names []string
	clusters := map[uint64]bool{}
	for _, lineage := range backup.Lineages(heads) {
		found := false
		for _, c := range lineage {
			h := heads[slices.IndexFunc(heads, func(h backup.Head) bool { return h.Name == c.Name })]
			// Chains overlap. The snapshot of the later one may already have writes from after that time.
			if !at.IsZero() && (h.Began.After(at) || found && (!chosen.Mark.Time.Before(at) || startedAfter(repo, h, at))) {
				break
			}
			chosen, found = h, true
		}
		if found {
			clusters[chosen.ClusterID] = true
			names = append(names, fmt.Sprintf("%s (up to %s UTC, revision %d)", repo.Path(chosen.Name),
				chosen.Mark.Time.UTC().Format(time.DateTime), chosen.Mark.Revision))
		}
	}
	var f *exit.Error
	switch {
	case len(names) == 1:
		return chosen, nil
	case len(names) == 0:
		what := "%s has no complete backup"
		if !at.IsZero() {
			what = "%s has no complete backup that began before --time"
		}
		return chosen, exit.Errorf(exit.Failure, what, folder).Hint("see `quorumctl backup status %s`", folder)
	case len(clusters) > 1:
		f = exit.Errorf(exit.Failure, "%s has backups of %d clusters", folder, len(clusters))
	default:
		f = exit.Errorf(exit.Failure, "%s has %d histories of cluster %x: the source of the backup lost its data, or was restored", folder,
			len(names), chosen.ClusterID)
	}
	return chosen, f.Hint("specify the chain to restore; the newest chains are %s", strings.Join(names, ", "))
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
