package backup

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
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

// expiry is a chain that retention may delete.
type expiry struct {
	chain.Chain
	reason string
}

// reclaimer limits the deletions on a full destination, where every failed write asks for more space.
type reclaimer struct {
	mu    sync.Mutex
	spent string // the chain that was the newest when expired chains were last found
}

// retire deletes expired chains once newest is complete.
func (r *run) retire(ctx context.Context, newest chain.Chain) error {
	expired, err := r.expired(ctx, newest)
	if err != nil {
		return err
	}
	return r.deleteAll(ctx, expired)
}

// reclaim deletes expired chains if a write has failed for lack of space, because the snapshot that retire waits for may never fit.
func (r *run) reclaim(ctx context.Context, cluster uint64, failure error) {
	if !objstore.IsFull(failure) {
		return
	}
	if err := r.retireEarly(ctx, cluster); err != nil && ctx.Err() == nil {
		r.Warn("the destination is full, and expired chains were not deleted: %v", err)
	}
}

// retireEarly is retire without a new snapshot. It first verifies the newest chain, or the expired chains might be the only intact ones.
func (r *run) retireEarly(ctx context.Context, cluster uint64) error {
	r.reclaimer.mu.Lock()
	defer r.reclaimer.mu.Unlock()
	newest, ok, err := r.To.newest(ctx, cluster, Head.hasMark)
	if !ok || newest.Name == r.reclaimer.spent {
		return err
	}
	expired, err := r.expired(ctx, newest.Chain)
	if len(expired) == 0 {
		return err
	}
	s := State{Head: newest}
	if err := r.To.examine(ctx, &s, ExamineOptions{untried: true, Moves: func() {}}, true); err != nil {
		return err
	}
	r.reclaimer.spent = newest.Name
	if _, isIntact := s.Current(); !isIntact {
		return fmt.Errorf("the newest chain, %s, is corrupt: %w", newest.Name, cmp.Or(s.Damage, chain.ErrDamaged))
	}
	return r.deleteAll(ctx, expired)
}

// expired returns the oldest chains of newest's lineage, if they ended longer than keep ago, and old orphans. Other lineages and unproven
// chains stay: they may be the only backup of the real data, or of another cluster with the same ID.
func (r *run) expired(ctx context.Context, newest chain.Chain) ([]expiry, error) {
	if r.Keep == Forever {
		return nil, nil
	}
	now := r.now()
	heads, err := r.To.Heads(ctx)
	if err != nil {
		return nil, err
	}
	kept := Unproven(heads)
	for _, lineage := range Lineages(heads) {
		if lineage[len(lineage)-1].Name != newest.Name {
			for _, c := range lineage {
				kept = append(kept, c.Name)
			}
		}
	}
	var withData, empty []expiry
	inPeriod := false
	for _, h := range heads {
		switch age := now.Sub(h.Began); {
		case h.ClusterID != newest.ClusterID, !h.Began.Before(newest.Began), slices.Contains(kept, h.Name):
		case h.Damage != nil: // its age is unknown
		case h.hasMark():
			inPeriod = inPeriod || now.Sub(h.Mark.Time) <= r.Keep // a later chain with an earlier end was written with a wrong clock
			if !inPeriod {
				withData = append(withData, expiry{h.Chain, "it ended before the retention period (--keep)"})
			}
		case age > orphanAge:
			entries, err := r.To.Store.List(ctx, h.Name)
			switch {
			case err != nil:
				return nil, err
			case !archive.HasSnapshot(entries):
				empty = append(empty, expiry{h.Chain, "it is incomplete, and cannot be restored"})
			case age-chainAge > r.Keep: // it may have covered a whole day, and have lost only its mark
				withData = append(withData, expiry{h.Chain, "it is incomplete, and older than the retention period (--keep)"})
			}
		}
	}
	return append(empty, withData[:min(len(withData), retiredPerChain)]...), nil
}

func (r *run) deleteAll(ctx context.Context, expired []expiry) error {
	for _, e := range expired {
		if err := r.delete(ctx, e.Chain, e.reason); err != nil {
			return err
		}
	}
	return nil
}

// delete deletes a chain, and reports that with the reason.
func (r *run) delete(ctx context.Context, c chain.Chain, reason string) error {
	err := archive.Delete(ctx, r.To.Store, c)
	if err == nil {
		r.Report("%s is deleted: %s", c.Name, reason)
	}
	return err
}
