package backup

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// spareWait is how long the newest manifest must stay unchanged before a run takes over.
	spareWait = 3 * markInterval
	// staleAge is the age of a manifest that need not be watched. If a wrong clock starts two runs, one of them becomes the spare later.
	staleAge = 10 * time.Minute
	// queuedMarks is how many marks a writer can store whose checks it has already made.
	queuedMarks = 4
)

// isFree reports whether a run may continue a chain without watching it first. A plain chain does not record that its writer has
// stopped, so a run that starts takes it at once. A displaced run knows of another writer, and must not take the chain back because
// their clocks differ.
func (r *run) isFree(h Head) bool {
	hasNoWriter := h.Manifest != nil && h.Manifest.Stopped || h.updated().Equal(r.idle)
	seemsAbandoned := r.dest.Plain || r.now().Sub(h.updated()) > staleAge
	return hasNoWriter || seemsAbandoned && !r.displaced
}

// waitAsSpare returns the newest complete chain of h's cluster once no run writes to it. It waits for staleAge if the last writer had
// another source: two clusters have the same ID if their configuration was copied, and a restart must not cost one of them its backup.
func (r *run) waitAsSpare(ctx context.Context, src Source, h Head) (_ Head, ok bool, err error) {
	if r.isFree(h) {
		return h, true, nil
	}
	defer r.Stats.Spare.Store(false)
	r.Report("Watching %s for %v, in case another run is writing it", h.Name, spareWait)
	var reached []int64 // the source's revision after each new mark of the chain
	var verdict error
	changed := time.Now()
	mayTakeOver := func() bool {
		if errors.Is(verdict, errDiverged) {
			return time.Since(changed) >= staleAge
		}
		return r.isFree(h) || time.Since(changed) >= spareWait
	}
	for !mayTakeOver() {
		if err := sleep(ctx, markInterval); err != nil {
			return h, false, err
		}
		before := h
		if h, ok, err = r.To.newest(ctx, h.ClusterID, Head.hasMark); !ok {
			return h, false, err
		}
		if h.updated().Equal(before.updated()) {
			continue
		}
		if changed = time.Now(); !r.Stats.Spare.Swap(true) {
			r.Report("Another run is writing %s. This run waits as a spare, and takes over if that one stops", h.Name)
		}
		if h.Name != before.Name {
			reached = nil
		} else if h.Mark.Time.Equal(before.Mark.Time) {
			continue
		}
		switch reached, verdict = r.compare(ctx, src, h, reached); {
		case errors.Is(verdict, errDiverged):
			r.Stats.Failures.Add(1)
			r.report(fmt.Errorf("%w (%x)", ErrOtherCluster, h.ClusterID))
		case verdict == nil, errors.Is(verdict, errUnproven) && len(reached) > queuedMarks:
			r.Stats.noteMark(*h.Mark)
		case !errors.Is(verdict, errUnproven):
			return h, false, verdict
		}
	}
	r.idle = h.updated()
	return h, true, nil
}

// ErrOtherCluster is the trouble of a spare whose source is not the writer's.
var ErrOtherCluster = errors.New("another run backs up a different cluster with the same ID to this destination")

// compare is recognise for a chain that another run writes. Without the history key, the revisions still show whether both runs follow
// one source: a mark cannot be behind a revision that the source had before the mark's check.
func (r *run) compare(ctx context.Context, src Source, h Head, reached []int64) ([]int64, error) {
	at, err := src.Newest(ctx)
	if err != nil {
		return nil, err
	}
	reached = append(reached[max(0, len(reached)-queuedMarks):], at.Revision)
	markIsBehind := len(reached) > queuedMarks && h.Mark.Revision < reached[0]
	if markIsBehind || h.Mark.Revision > at.Revision {
		return reached, errDiverged
	}
	if h.Manifest == nil {
		return reached, errUnproven
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tail := h.Manifest.Tail
	tail.State = "" // the source would hash all its data for every mark
	_, err = recognise(ctx, cancel, src, r.HistoryKey, h.Chain, tail, h.Manifest.Check(), r.watchLimit())
	return reached, err
}
