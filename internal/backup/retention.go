package backup

import (
	"context"
	"errors"
	"math"
	"os"
	"path"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	// Forever is the retention period with which nothing is deleted.
	Forever = time.Duration(math.MaxInt64)
	// orphanAge is the age at which a chain is deleted that cannot be restored because it was never finished.
	orphanAge = 24 * time.Hour
	// retiredPerChain keeps a wrong clock from emptying the repository. It is above one because not only the days add chains.
	retiredPerChain = 2
)

// Successors maps each cluster whose backup has ended to the next cluster: the first whose chains all began afterwards. That suggests a
// restore or a takeover, but proves neither, so retention must not rely on it.
func Successors(heads []Head) map[uint64]uint64 {
	var firsts []Head
	ended := map[uint64]time.Time{}
	for _, h := range heads {
		if h.hasMark() {
			if _, seen := ended[h.ClusterID]; !seen {
				firsts = append(firsts, h)
			}
			ended[h.ClusterID] = h.Mark.Time
		}
	}
	successors := map[uint64]uint64{}
	for i, h := range firsts {
		for _, next := range slices.Backward(firsts[i+1:]) {
			if next.BeganAfter(ended[h.ClusterID]) {
				successors[h.ClusterID] = next.ClusterID
			}
		}
	}
	return successors
}

// Unproven returns the chains that the next chain of their lineage may or may not continue.
func Unproven(heads []Head) (names []string) {
	origins := map[string]string{}
	for _, h := range heads {
		origins[h.Name] = h.Origin
	}
	for _, lineage := range Lineages(heads) {
		for i, c := range lineage[:len(lineage)-1] {
			if origins[c.Name] != origins[lineage[i+1].Name] {
				names = append(names, c.Name)
			}
		}
	}
	return names
}

// retire deletes the oldest chains of newest's lineage, if they ended longer than keep ago, and old orphans. Other lineages and unproven
// chains stay: they may be the only backup of the real data, or of another cluster with the same ID.
func (r *run) retire(ctx context.Context, newest chain.Chain) error {
	if r.Keep == Forever {
		return nil
	}
	now := r.now()
	heads, err := r.To.Heads(ctx)
	if err != nil {
		return err
	}
	kept := Unproven(heads)
	for _, lineage := range Lineages(heads) {
		if lineage[len(lineage)-1].Name != newest.Name {
			for _, c := range lineage {
				kept = append(kept, c.Name)
			}
		}
	}
	limit := retiredPerChain
	for _, h := range heads {
		ended := h.Began
		if h.hasMark() {
			ended = h.Mark.Time
		}
		_, noBase := os.Lstat(r.To.Path(path.Join(h.Name, chain.BaseName))) // a restore accepts a named plain chain without a mark
		switch {
		case h.ClusterID != newest.ClusterID, !h.Began.Before(newest.Began), slices.Contains(kept, h.Name):
		case h.Damage != nil: // its age is unknown
		case !h.hasMark() && (h.Archived || errors.Is(noBase, os.ErrNotExist)):
			err = r.retireOrphan(ctx, h.Chain, now.Sub(h.Began))
		case now.Sub(ended) <= r.Keep:
			limit = 0 // a later chain with an earlier end was written with a wrong clock
		case limit > 0:
			limit--
			err = r.delete(ctx, h.Chain, "it ended before the retention period (--keep)")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// retireOrphan deletes a chain without a mark if it is old enough. A chain that has a snapshot may have been complete and have lost only
// its manifest, so it stays for the retention period after the day that it can cover.
func (r *run) retireOrphan(ctx context.Context, c chain.Chain, age time.Duration) error {
	if age <= orphanAge {
		return nil
	}
	entries, err := r.To.Store.List(ctx, c.Name)
	isRetained := archive.HasSnapshot(entries) && age-chainAge <= r.Keep
	if err != nil || isRetained {
		return err
	}
	return r.delete(ctx, c, "it is incomplete, and cannot be restored")
}

// delete deletes a chain, and reports that with the reason.
func (r *run) delete(ctx context.Context, c chain.Chain, reason string) error {
	err := archive.Delete(ctx, r.To.Store, c)
	if err == nil {
		r.Report("%s is deleted: %s", c.Name, reason)
	}
	return err
}
