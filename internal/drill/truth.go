package drill

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/load"
)

// truth reads every change up to the last revision from the leader, or from the next member when that fails. On an error it leaves h
// unchanged, because a partial history would make writes appear lost.
func (r *run) truth(ctx context.Context, h *history.History, last int64) (err error) {
	base, leader := h.Base(), max(0, r.leads(-1))
	from := base + 1
	for n := range 2 * len(r.members) {
		var events []history.Event
		events, err = r.readChanges(ctx, (leader+n)%len(r.members), from, last)
		if compacted, ok := errors.AsType[load.CompactedError](err); ok {
			from = compacted.Revision + 1
		}
		if err != nil {
			continue
		}
		h.Last, h.Truth = last, events
		if from == base+1 {
			return nil
		}
		if earlier, ok := watched(h, min(from-1, last)); ok && r.load.OtherCluster() == 0 {
			h.Truth = append(earlier, events...)
			r.note("The store was compacted at revision %d during the drill, so the earlier changes were taken from a watcher.", from-1)
		} else {
			h.Compacted = from - 1
			r.note("The store was compacted or restored at revision %d during the drill, so earlier reads and events cannot be checked.", from-1)
		}
		return nil
	}
	return err
}

// readChanges gives up when a member stops sending, however long the history is.
func (r *run) readChanges(ctx context.Context, i int, from, last int64) (events []history.Event, err error) {
	if from > last {
		return nil, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	const idleLimit = 10 * time.Second
	idle := time.AfterFunc(idleLimit, func() { cancel(errors.New(r.name(i) + " stopped sending events")) })
	defer idle.Stop()
	err = load.Follow(ctx, r.client(i), r.prefix, from, func(b history.Batch) bool {
		if len(b.Events) == 0 {
			return true
		}
		idle.Reset(idleLimit)
		events = append(events, b.Events...)
		return events[len(events)-1].Revision < last
	})
	return events, cmp.Or(context.Cause(ctx), err)
}

// watched returns the changes up to a revision, if the watchers together have received all of them. A write that was lost after its event
// then shows in the later reads, versions and final keys that contradict it. No watcher receives the revisions that a restore skips.
func watched(h *history.History, upTo int64) (events []history.Event, ok bool) {
	covered := h.First
	for _, w := range slices.SortedStableFunc(slices.Values(h.Watches), func(a, b history.Watch) int { return cmp.Compare(a.From, b.From) }) {
		if w.From > covered+1 {
			break
		}
		known := covered
		for _, b := range w.Batches {
			if len(b.Events) == 0 {
				covered = max(covered, b.Revision)
			}
			for _, e := range b.Events {
				if covered = max(covered, e.Revision); e.Revision > known && e.Revision <= upTo {
					events = append(events, e)
				}
			}
		}
	}
	return events, covered >= upTo
}
