package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	syncInterval = time.Second
	// MinInterval and MaxInterval bound Config.Interval. A mark stores all that is buffered, so a longer interval would have no effect.
	MinInterval = syncInterval
	MaxInterval = markInterval
	// heartbeat is the time after which the manifest is stored although no mark is ready, so that a spare keeps waiting.
	heartbeat = markInterval + 2*pollInterval
	// auditInterval is the time between two listings of an archived chain. A plain chain is listed every markInterval.
	auditInterval = time.Minute
)

// brokenError ends a chain that the destination has lost in part, or no longer accepts.
type brokenError struct{ error }

// tend stores the buffer, and marks the chain as complete. While the destination fails, the keeper goes on and the buffer grows, so a
// short outage leaves no gap.
func (k *keeper) tend(ctx context.Context, marks <-chan chain.Check) error {
	ticks := time.NewTicker(syncInterval)
	defer ticks.Stop()
	interval := k.Interval - syncInterval/2 // the ticks are not exactly a second apart
	if k.Interval >= markInterval {
		interval = heartbeat // leave the upload to the mark that is about to follow
	}
	begun, flushed := time.Now(), time.Now()
	var published, retryAt time.Time
	var isDue, isComplete, hasFailed bool
	for m := (chain.Check{}); ; {
		waiting := marks // nil while there is a mark to be made
		if m.Revision != 0 {
			waiting = nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case m = <-waiting:
			if k.out.firstCheck.Revision == 0 {
				k.out.firstCheck = m
			}
		case <-ticks.C:
		case <-k.nudge:
		}
		var err error
		switch now := time.Now(); {
		case now.Before(retryAt):
		case k.canMark(m):
			if flushed, published, err = now, now, k.mark(ctx, k.out, m); err != nil {
				break
			}
			if k.trouble.Store(""); hasFailed {
				k.Report("%s is written again", k.out.Name)
			}
			if m, hasFailed = (chain.Check{}), false; !isComplete {
				isComplete = true
				k.tell(complete, nil)
			}
		case now.Sub(published) >= heartbeat && k.audited.Load() && k.out.hasMark():
			flushed, published, err = now, now, k.out.Publish(ctx, k.now(), k.out.Manifest().Check(), false)
		case now.Sub(flushed) >= interval || k.out.IsFull():
			flushed, err = now, k.out.Flush(ctx)
		}
		if !k.out.IsFull() {
			k.drained.wake()
		}
		if err != nil {
			if err := k.endure(ctx, err); err != nil {
				return err
			}
			if retryAt = time.Now(); hasFailed {
				retryAt = retryAt.Add(retryInterval - syncInterval/2)
			}
			hasFailed, flushed = true, time.Time{}
		}
		manifest := k.out.Manifest()
		isOld := max(time.Since(begun), k.now().Sub(k.out.Began)) >= k.chainAge
		if !isDue && manifest.Revision != 0 && (isOld || manifest.Tail.Revision-manifest.Base.Revision >= chainRevisions) {
			isDue = true
			k.tell(due, nil)
		}
	}
}

// canMark reports whether the chain has everything that the source had at a check.
func (k *keeper) canMark(c chain.Check) bool { return k.audited.Load() && k.out.Has(c) }

// endure reports a failure of the destination, and returns an error if it is useless to try again.
func (k *keeper) endure(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, chain.ErrDamaged), errors.Is(err, objstore.ErrDenied) && !k.worked.Load() && k.out.hasMark():
		return unfit(brokenError{err}) // a bucket that denies the first write may only forbid overwriting
	case ctx.Err() != nil, errors.Is(err, ErrTakenOver), k.isFatal(err):
		return err
	}
	k.Stats.Failures.Add(1)
	k.report(err)
	k.reclaim(ctx, k.out.ClusterID, err)
	return nil
}

// audit checks regularly that a restore would find the chain, and that no other run has replaced it. Marks wait for its success.
func (k *keeper) audit(ctx context.Context) error {
	for {
		manifest := k.out.Manifest()
		pause, err := auditInterval, k.checkListing(ctx, manifest)
		if errors.Is(err, chain.ErrDamaged) { // the listings of some servers lag behind their writes
			k.audited.Store(false)
			err = cmp.Or(sleep(ctx, markInterval), k.checkListing(ctx, manifest))
		}
		if err == nil {
			err = k.checkOwner(ctx, k.out)
		}
		if k.audited.Store(err == nil); err == nil {
			k.nudge.wake()
		} else if err := k.endure(ctx, err); err != nil {
			return err
		}
		if err != nil || k.dest.Plain {
			pause = markInterval
		}
		if err := sleep(ctx, pause); err != nil {
			return err
		}
	}
}

func (k *keeper) checkListing(ctx context.Context, manifest *archive.Manifest) error {
	chains, err := k.To.List(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(chains, func(c chain.Chain) bool { return c.Name == k.out.Name }) {
		return fmt.Errorf("it is missing from %s: %w", k.To.Path(""), chain.ErrDamaged)
	}
	entries, err := k.To.Store.List(ctx, k.out.Name)
	if err != nil {
		return err
	}
	return archive.CheckListing(k.out.Chain, manifest, entries)
}
