package snapshots

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// This file compares the point that a restore reaches with the requested point: --time, --revision, or the newest state. A restore is
// refused if the chain cannot have that point, and warns if the chain does not prove that the two points are the same.

// checkStart refuses a point before the chain's snapshot, which has the given revision.
func (c *chainSource) checkStart(snapshot int64) error {
	switch {
	case c.limits.Revision != 0 && c.limits.Revision < snapshot:
		return exit.Errorf(exit.Failure, "%s begins with revision %d", c.Name, snapshot).Hint("use an earlier chain")
	case c.mayPrecedeSnapshot() && c.limits.Time.Before(c.Began):
		return exit.Errorf(exit.Failure, "%s begins at %s, which is after --time", c.Name, backup.Moment(c.started())).
			Hint("use an earlier chain; `quorumctl backup status %s` lists them", c.repo.Path(""))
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

func (c *chainSource) mayPrecedeSnapshot() bool {
	return !c.limits.Time.IsZero() && c.limits.Time.Before(c.started())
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
		case isSameCluster && h.Archived && h.Damage != nil:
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

// differences returns a warning for each way in which the restored keys may differ from the request.
func (c *chainSource) differences() []string {
	all := slices.Concat(c.warnings, []string{
		c.startWarning(), c.clockWarning(), c.gapWarning(), c.revisionWarning(), c.newestWarning(), c.endWarning(),
	})
	return slices.DeleteFunc(all, func(warning string) bool { return warning == "" })
}

// startWarning is for a --time in the moment in which the chain began.
func (c *chainSource) startWarning() string {
	if !c.mayPrecedeSnapshot() {
		return ""
	}
	return fmt.Sprintf("the snapshot of %s may have writes until %s, which is after --time. To exclude them, restore an earlier chain",
		c.Name, backup.Moment(c.started()))
}

// clockWarning is for a --time that the backup's clock has shown twice.
func (c *chainSource) clockWarning() string {
	step, ok := c.clockStepAt(c.limits.Time)
	if !ok {
		return ""
	}
	return fmt.Sprintf("--time is in a gap: the backup host's clock was set back, so times between %s and %s are ambiguous. The result "+
		"ends with revision %d, and may lack earlier writes or include later ones. To choose the revision: %s",
		backup.Moment(step.From), backup.Moment(step.To), c.last(), suggestRestore(c.path(), "--revision N"))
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

// revisionWarning is for a restore that --time has ended before --revision.
func (c *chainSource) revisionWarning() string {
	if c.last() >= c.limits.Revision {
		return ""
	}
	return fmt.Sprintf("--time ended the restore at revision %d, before --revision %d", c.last(), c.limits.Revision)
}

// newestWarning is for a restore of the newest state from a chain that has no proper end.
func (c *chainSource) newestWarning() string {
	switch {
	case c.limits != (chain.Limits{}):
		return ""
	case c.Mark == nil:
		return fmt.Sprintf("%s is unfinished, or its file complete is missing. Revisions after %d may be missing", c.Name, c.last())
	}
	return backup.LockoutLacks(c.journal, c.mark, c.last())
}

// gapWarning is for a --time at which the backup was not following its source.
func (c *chainSource) gapWarning() string {
	if c.part.Left.Revision == nil {
		return ""
	}
	at, next := c.limits.Time, c.last()+1
	remedy := "To include such revisions: " + suggestRestore(c.path(), "--revision N")
	unrecorded := c.journal.Last().Answered.Before(at) && !c.journal.Confirms(c.mark)
	for _, gap := range c.journal.Gaps() {
		if isWithin(at, gap) && !gap.ClockStep && next <= gap.Last {
			if unrecorded = gap.Unrecorded; unrecorded {
				break
			}
			return fmt.Sprintf("--time is in a gap: the backup was interrupted between %s and %s, and cannot tell when revisions %d to %d were "+
				"written. They are left out, although some may be from before that time. %s", backup.Moment(gap.From), backup.Moment(gap.To),
				next, gap.Last, remedy)
		}
	}
	if unrecorded {
		return fmt.Sprintf("this chain does not record gaps at that time. If the backup was interrupted between %s and %s, revision %d and later ones may "+
			"be from before --time. They are left out. %s", backup.Moment(cmp.Or(c.part.End.Time, c.Began)), backup.Moment(c.part.Left.Time),
			next, remedy)
	}
	return ""
}

// endWarning is for a restore that wants more than the chain has.
func (c *chainSource) endWarning() string {
	last := c.last()
	if c.part.Left.Revision != nil || c.limits.Revision != 0 {
		return ""
	}
	until := cmp.Or(backup.CompleteUntil(c.journal, c.mark, last), c.Began)
	if c.limits.Time.IsZero() {
		if seen := c.journal.Last(); seen.Revision > last {
			return fmt.Sprintf("revisions %d to %d are missing: the source had them at %s, and the backup ended before it received them",
				last+1, seen.Revision, backup.Moment(seen.Answered))
		}
		return ""
	}
	if !c.limits.Time.After(until) {
		return ""
	}
	if now := time.Now(); c.limits.Time.After(now) {
		return fmt.Sprintf("--time is in the future, so the newest state was restored, which is complete until %s. A time without a zone is "+
			"in UTC, and it is now %s", backup.Moment(until), backup.Moment(now))
	}
	text := fmt.Sprintf("--time is after the end of %s, which is complete until %s. Changes between then and %s may be missing",
		c.Name, backup.Moment(until), backup.Moment(c.limits.Time))
	for _, next := range c.heads {
		if next.ClusterID == c.ClusterID && next.Began.After(c.Began) {
			return fmt.Sprintf("%s. The backup has a gap until %s; for the state at the end of the gap, restore %s with --revision and the "+
				"first revision that `quorumctl backup status` lists for it", text, backup.Moment(next.Began), c.pathOf(next.Name))
		}
	}
	return text
}
