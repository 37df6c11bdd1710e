package snapshots

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// chooseChain returns the chain of a folder that covers a time, or the newest if the time is zero. It refuses to choose between
// clusters, or between histories of one cluster ID.
func chooseChain(folder string, at time.Time) (chain.Chain, error) {
	fsys := os.DirFS(folder)
	lineages, err := chain.Lineages(fsys)
	if err != nil {
		return chain.Chain{}, exit.Errorf(exit.Failure, "%w", err)
	}
	var chosen chain.Chain
	var names []string
	clusters := map[uint64]bool{}
	for _, lineage := range lineages {
		var mark chain.Mark
		found := false
		for _, c := range lineage {
			// Chains overlap. The snapshot of the later one may already have writes from after that time.
			if !at.IsZero() && (c.Began.After(at) || found && (!mark.Time.Before(at) || startedAfter(fsys, c, at))) {
				break
			}
			if m, ok, _ := c.Complete(fsys); ok {
				chosen, mark, found = c, m, true
			}
		}
		if found {
			clusters[chosen.ClusterID] = true
			names = append(names, fmt.Sprintf("%s (up to %s UTC, revision %d)", filepath.Join(folder, chosen.Name),
				mark.Time.UTC().Format(time.DateTime), mark.Revision))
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
func startedAfter(fsys fs.FS, c chain.Chain, at time.Time) bool {
	if at.Sub(c.Began) >= time.Second {
		return false
	}
	journal, err := c.Journal(fsys)
	return err == nil && journal.Started().After(at)
}
