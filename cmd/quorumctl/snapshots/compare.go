package snapshots

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// This file compares the point that a restore reaches with the requested point. A restore to a --time or a --revision is refused unless
// the chain proves that the two are the same. A restore of the newest state takes what there is, and warns of what is known to be missing.

// checkStart refuses a point before the chain's snapshot, which has the given revision.
func (c *chainSource) checkStart(snapshot int64) error {
	switch at := c.limits.Time; {
	case c.limits.Revision != 0 && c.limits.Revision < snapshot:
		return exit.Errorf(exit.Failure, "%s begins with revision %d", c.Name, snapshot).Hint("use an earlier chain")
	case !at.IsZero() && at.Before(c.started()):
		return exit.Errorf(exit.Failure, "%s begins at %s, which is after --time", c.Name, backup.Moment(c.started())).
			Hint("use an earlier chain; %s lists them", c.statusCommand()).
			Hint("for the first state of this chain, %s", c.suggestRevision(snapshot))
	}
	return nil
}

// started returns the time by which everything in the snapshot was written. Without a journal, only the second is known.
func (c *chainSource) started() time.Time {
	if c.Manifest != nil {
		return cmp.Or(c.Manifest.Started, c.Began)
	}
	return cmp.Or(c.journal.Started(), c.Began)
}

// checkSkipped looks for a chain that would have been chosen if it had a readable mark.
func (c *chainSource) checkSkipped() error {
	at := c.limits.Time
	if !at.IsZero() && !c.Mark.Time.Before(at) {
		return nil
	}
	for _, h := range slices.Backward(c.heads) {
		isSameCluster := h.ClusterID == c.ClusterID
		mayContinue := h.Began.After(c.Began) && (isSameCluster || h.BeganAfter(c.Mark.Time))
		isTooLate := !at.IsZero() && h.Began.After(at)
		switch {
		case h.Mark != nil, !mayContinue, isTooLate:
		case isSameCluster && h.Damage != nil:
			return exit.Errorf(exit.Failure, "%s cannot be restored: %w", c.repo.Path(h.Name), h.Damage).
				Hint("to restore the older state of the chain before it: %s", suggestRestore(c.repo.Path(c.Name)))
		default:
			c.warnings = append(c.warnings, "the newer chain "+h.Name+" was not used: it is unfinished, or its file complete is missing or "+
				"corrupt, or cannot be read. Changes after "+backup.Moment(c.Mark.Time)+" may be missing")
		}
	}
	return nil
}

// reachedLimit reports whether what was read proves that no revision before the restore point is missing.
func (c *chainSource) reachedLimit() bool {
	checked := c.journal.NewestUntil(c.last())
	if c.part.Left.Revision != nil {
		checked = c.journal.Last().Asked
	}
	return c.last() == c.limits.Revision || !c.limits.Time.IsZero() && !checked.Before(c.limits.Time)
}

// completeUntil returns the time up to which the result is proven to have every write, or the zero time.
func (c *chainSource) completeUntil() time.Time {
	until := c.journal.NewestUntil(c.last())
	if c.mark.Revision <= c.last() {
		until = backup.CompleteUntil(c.journal, c.mark, c.last())
	}
	if _, isAmbiguous := c.clockStepAt(until); isAmbiguous {
		return time.Time{}
	}
	return until
}

// checkPoint refuses a result that may differ from the requested point.
func (c *chainSource) checkPoint() error {
	return cmp.Or(c.checkClock(), c.checkGap(), c.checkRevision(), c.checkEnd())
}

// differences returns a warning for each way in which the restored keys may differ from the source's newest state.
func (c *chainSource) differences() []string {
	all := slices.Clone(c.warnings)
	if c.limits == (chain.Limits{}) {
		all = append(all, c.newestWarning(), c.missingWarning())
	}
	return slices.DeleteFunc(all, func(warning string) bool { return warning == "" })
}

// checkClock refuses a --time that the backup's clock has shown twice.
func (c *chainSource) checkClock() error {
	step, ok := c.clockStepAt(c.limits.Time)
	if !ok {
		return nil
	}
	return exit.Errorf(exit.Failure, "--time is in a gap: the backup host's clock was set back, so times between %s and %s are ambiguous",
		backup.Moment(step.From), backup.Moment(step.To)).
		Hint("choose a revision; for the last one before the clock first passed --time, %s", c.suggestRevision(c.last()))
}

func (c *chainSource) clockStepAt(at time.Time) (chain.Gap, bool) {
	gaps := c.journal.Gaps()
	if c.Manifest != nil { // the journal of a stream ends soon after the restore point
		gaps = append(gaps, c.Manifest.Gaps...)
	}
	for _, gap := range gaps {
		if gap.ClockStep && isWithin(at, gap) {
			return gap, true
		}
	}
	return chain.Gap{}, false
}

func isWithin(at time.Time, gap chain.Gap) bool { return at.After(gap.From) && at.Before(gap.To) }

// checkRevision refuses a restore that --time has ended before --revision.
func (c *chainSource) checkRevision() error {
	if c.last() >= c.limits.Revision {
		return nil
	}
	return exit.Errorf(exit.Failure, "--time ends the restore at revision %d, before --revision %d", c.last(), c.limits.Revision).
		Hint("use only one of the two flags")
}

// checkGap refuses a --time at which the backup was not following its source.
func (c *chainSource) checkGap() error {
	if c.part.Left.Revision == nil {
		return nil
	}
	at, next := c.limits.Time, c.last()+1
	refuse := func(format string, args ...any) error {
		return exit.Errorf(exit.Failure, format, args...).
			Hint("choose a revision; for the last one that is known to precede --time, %s", c.suggestRevision(c.last()))
	}
	unrecorded := c.journal.Last().Answered.Before(at) && !c.journal.Confirms(c.mark)
	for _, gap := range c.journal.Gaps() {
		if isWithin(at, gap) && !gap.ClockStep && next <= gap.Last {
			if unrecorded = gap.Unrecorded; unrecorded {
				break
			}
			return refuse("--time is in a gap: the backup was interrupted between %s and %s, and cannot tell when revisions %d to %d were written",
				backup.Moment(gap.From), backup.Moment(gap.To), next, gap.Last)
		}
	}
	if unrecorded {
		return refuse("this chain does not record gaps at that time. If the backup was interrupted between %s and %s, revision %d and later "+
			"ones may be from before --time", backup.Moment(cmp.Or(c.part.End.Time, c.Began)), backup.Moment(c.part.Left.Time), next)
	}
	return nil
}

// end returns the latest --time for a chain that was read to its end. As within the chain, the time at which a revision was received
// stands for the time at which it was written, unless the backup was known to be behind.
func (c *chainSource) end() time.Time {
	until := cmp.Or(backup.CompleteUntil(c.journal, c.mark, c.last()), c.Began)
	if received := c.part.End.Time; received.After(until) && c.journal.Last().Revision <= c.last() {
		return received
	}
	return until
}

// checkEnd refuses a --time after the end of the chain.
func (c *chainSource) checkEnd() error {
	at, until := c.limits.Time, c.end()
	endedAtLimit := c.part.Left.Revision != nil || c.limits.Revision != 0
	if endedAtLimit || !at.After(until) {
		return nil
	}
	f := exit.Errorf(exit.Failure, "--time is after the end of %s, which is complete until %s", c.Name, backup.Moment(until)).
		Hint("for the state at that end, %s", suggestRestore(c.path()))
	if now := time.Now(); at.After(now) {
		return f.Hint("--time is in the future: a time without a zone is in UTC, and it is now %s", backup.Moment(now))
	}
	for _, next := range c.heads {
		if next.ClusterID == c.ClusterID && next.Began.After(c.Began) {
			return f.Hint("the backup has a gap until %s; for the state after it, restore %s with --revision and the first revision that %s "+
				"lists for it", backup.Moment(next.Began), shellword.Quote(c.pathOf(next.Name)), c.statusCommand())
		}
	}
	return f.Hint("if the backup is still running, try again in 20 seconds")
}

// newestWarning is for a chain that has no proper end.
func (c *chainSource) newestWarning() string {
	if c.Mark == nil {
		return fmt.Sprintf("%s is unfinished, or its file complete is missing. Revisions after %d may be missing", c.Name, c.last())
	}
	return backup.LockoutLacks(c.journal, c.mark, c.last())
}

// missingWarning is for revisions that the backup knows of, and has not received.
func (c *chainSource) missingWarning() string {
	seen := c.journal.Last()
	if seen.Revision <= c.last() {
		return ""
	}
	return fmt.Sprintf("revisions %d to %d are missing: the source had them at %s, and the backup ended before it received them",
		c.last()+1, seen.Revision, backup.Moment(seen.Answered))
}
