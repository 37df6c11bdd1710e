package backup

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	// Forever is the retention period with which nothing is deleted.
	Forever = time.Duration(math.MaxInt64)
	// orphanAge is the age at which a chain is deleted that cannot be restored because it was never finished.
	orphanAge = 24 * time.Hour
	// goneSuffix is on a plain chain that is being deleted, so that its rest is not taken for a chain.
	goneSuffix = ".gone"
)

// retire deletes up to limit of the oldest chains of newest's cluster, if they ended longer than keep ago, and returns their names. The
// limit keeps a wrong clock from emptying the repository. The last chain of an earlier lineage stays: it may be the only backup of the
// real data.
func (r Repository) retire(ctx context.Context, newest chain.Chain, keep time.Duration, now time.Time, limit int) (retired []string, err error) {
	if keep == Forever {
		return nil, nil
	}
	heads, err := r.Heads(ctx)
	if err != nil {
		return nil, err
	}
	lineages := Lineages(heads)
	for _, h := range heads {
		endsLineage := slices.ContainsFunc(lineages, func(l []chain.Chain) bool { return l[len(l)-1].Name == h.Name })
		if h.ClusterID != newest.ClusterID || !h.Began.Before(newest.Began) || endsLineage {
			continue
		}
		ended := h.Began
		if h.hasMark() {
			ended = h.Mark.Time
		}
		switch {
		case h.Damage != nil: // its age is unknown
		case !r.isRestorable(h):
			if now.Sub(h.Began) > orphanAge {
				err = r.remove(ctx, h)
			}
		case now.Sub(ended) <= keep:
			limit = 0 // a later chain with an earlier end was written with a wrong clock
		case len(retired) < limit:
			if err = r.remove(ctx, h); err == nil {
				retired = append(retired, h.Name)
			}
		}
		if err != nil {
			return retired, err
		}
	}
	return retired, r.sweep()
}

func (r Repository) remove(ctx context.Context, h Head) error {
	if h.Archived {
		return archive.Delete(ctx, r.Store, h.Chain)
	}
	return folder{r.Dir}.remove(h.Chain)
}

func (f folder) remove(c chain.Chain) error {
	gone := f.of(c) + goneSuffix
	if err := os.Rename(f.of(c), gone); err != nil {
		return err
	}
	return os.RemoveAll(gone)
}

// sweep deletes the rest of plain chains whose deletion was interrupted.
func (r Repository) sweep() error {
	if r.Dir == "" {
		return nil
	}
	entries, err := os.ReadDir(r.Dir)
	for _, e := range entries {
		name, gone := strings.CutSuffix(e.Name(), goneSuffix)
		if _, ok := chain.Parse(name); ok && gone {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.Dir, e.Name())))
		}
	}
	return err
}
