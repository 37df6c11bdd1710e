package chain

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// MaxPause is the longest time between two checks that does not count as a gap.
const MaxPause = 3 * time.Second

// timeline returns the position of the snapshot and the checks after it, in the order of the source's history. The order of the files
// differs from that while one run takes over from another.
func (j *Journal) timeline() []Check {
	var checks []Check
	if j.HasSnapshotAuth() {
		checks = append(checks, j.base)
	}
	for i, c := range j.checks {
		beforeSnapshot := c.Revision < j.base.Revision || c.Auth.Revision != 0 && c.Auth.Compare(j.base.Auth) < 0
		if c.Denied {
			c.Revision, beforeSnapshot = max(c.Revision, j.base.Revision), false
		}
		if !beforeSnapshot && (!c.Denied || i == len(j.checks)-1) { // a later check has replaced the lower bound
			checks = append(checks, c)
		}
	}
	slices.SortStableFunc(checks, func(a, b Check) int {
		if a.Auth.Revision == 0 || b.Auth.Revision == 0 {
			return cmp.Compare(a.Revision, b.Revision)
		}
		return cmp.Or(cmp.Compare(a.Revision, b.Revision), a.Auth.Compare(b.Auth))
	})
	return checks
}

// Last returns the newest check that the source answered, or a zero Check.
func (j *Journal) Last() Check {
	for _, c := range slices.Backward(j.timeline()) {
		if !c.Denied {
			return c
		}
	}
	return Check{}
}

// Gap is a period in which the source changed while the backup was not following it. The changes were copied afterwards, so the
// times at which they were written are unknown. The manifest of an archived chain stores gaps as JSON.
type Gap struct {
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
	First int64     `json:"first_revision"` // above Last if only users changed
	Last  int64     `json:"last_revision"`
	// Unrecorded is set for the period before the journal began. A build without a journal may have followed the source then.
	Unrecorded bool `json:"-"`
	// ClockStep is set if the backup's clock was set back, so that the period occurred twice. Such a gap names no revisions.
	ClockStep bool `json:"clock_step,omitempty"`
}

// Gaps returns the gaps in the chain, oldest first, followed by the clock steps.
func (j *Journal) Gaps() (gaps []Gap) {
	checks := j.timeline()
	for i := 1; i < len(checks); i++ {
		if g, ok := GapBetween(checks[i-1], checks[i]); ok {
			g.Unrecorded = checks[i-1] == j.base && j.Started().IsZero()
			gaps = append(gaps, g)
		}
	}
	return append(gaps, j.clockSteps(checks)...)
}

// clockSteps finds checks that are dated before a check of a lower revision. The order of checks of one revision proves nothing, because
// two runs overlap during a takeover.
func (j *Journal) clockSteps(timeline []Check) (steps []Gap) {
	var previous, latest, latestBelow Check // latestBelow has a lower revision than the current check
	for _, c := range timeline {
		if c == j.base || c.Denied { // their times are not readings of the clock
			continue
		}
		if c.Revision > previous.Revision {
			latestBelow = latest
		}
		if c.IsDatedBefore(latestBelow) {
			step := clockStep(latest, c)
			if previous.Asked.Before(step.From) { // the source was idle during the step
				step.From = previous.Asked
			}
			steps = append(steps, step)
			latest, latestBelow = c, Check{}
		}
		if c.Asked.After(latest.Asked) {
			latest = c
		}
		previous = c
	}
	return steps
}

// IsDatedBefore reports whether c ended before another check began, by the wall clock and with the precision of the journal.
func (c Check) IsDatedBefore(other Check) bool {
	return c.Answered.UnixMilli() < other.Asked.UnixMilli()
}

// clockStep adds margins to the period, because the clock also ran between the step and each of the two checks.
func clockStep(before, c Check) Gap {
	from, to := c.Answered.Add(-MaxPause), before.Asked.Add(MaxPause)
	return Gap{From: from, To: to, First: c.Revision + 1, Last: c.Revision, ClockStep: true}
}

// ClockStepBetween returns the period that occurred twice if the clock was set back between two consecutive checks of one writer.
func ClockStepBetween(before, c Check) (g Gap, ok bool) {
	return clockStep(before, c), c.IsDatedBefore(before)
}

// GapBetween returns the gap between two consecutive checks, if there is one.
func GapBetween(before, c Check) (g Gap, ok bool) {
	changed := c.Revision != before.Revision || authChanged(before, c)
	interrupted := c.Resumed || c.Answered.Sub(before.Asked) > MaxPause
	return Gap{From: before.Asked, To: c.Answered, First: before.Revision + 1, Last: c.Revision}, changed && interrupted
}

func authChanged(before, c Check) bool {
	return before.Auth.Revision != 0 && c.Auth.Revision != 0 && before.Auth != c.Auth
}

// WrittenBy returns the highest revision that is known to have been written by the time t, or 0.
func (j *Journal) WrittenBy(t time.Time) (revision int64) {
	for _, c := range j.timeline() {
		if c.Answered.After(t) {
			break
		}
		revision = c.Revision
	}
	return revision
}

// NewestUntil returns the last time at which the source is known to have had nothing newer than the revision, or the zero time.
func (j *Journal) NewestUntil(revision int64) (until time.Time) {
	for _, c := range j.timeline() {
		if c.Revision <= revision && !c.Denied {
			until = c.Asked
		}
	}
	return until
}

// AuthChange is a change of users, roles or the authentication setting that happened between two times.
type AuthChange struct {
	From, To time.Time
	Enabled  bool // afterwards
}

// AuthChoice says which users a restore gets, and what is known about them.
type AuthChoice struct {
	// Auth is nil for the users of the snapshot.
	Auth *Auth
	// AsOf is the last time at which the source is known to have had these users. It is zero if the journal does not track users.
	AsOf time.Time
	// Unsaved is the period in which users changed before the restore point without being saved.
	Unsaved *AuthChange
	// Unordered is a change that may be before or after the restore point. UnorderedIncluded says whether Auth has that change.
	Unordered         *AuthChange
	UnorderedIncluded bool
	// Later is set if users changed after the restore point.
	Later bool
}

// ChooseAuth returns the users for a restore that the limits end at the revision last. A change that may have preceded a restored
// revision is included, so that no key is restored under older access rules than it was written under.
func (j *Journal) ChooseAuth(last int64, l Limits) (choice AuthChoice) {
	checks := slices.DeleteFunc(j.timeline(), func(c Check) bool { return c.Auth.Revision == 0 })
	if !slices.ContainsFunc(j.checks, func(c Check) bool { return c.Auth.Revision != 0 }) || len(checks) == 0 {
		return choice
	}
	// order says whether the change between two checks is certainly before the restore point (-1), certainly after it (1), or neither.
	order := func(before, c Check) int {
		byRevision := l.Revision != 0 && last >= l.Revision
		switch {
		case byRevision && last <= before.Revision, !byRevision && !l.Time.IsZero() && !l.Time.After(before.Asked):
			return 1
		case last > c.Revision && !c.Denied, !byRevision && (l.Time.IsZero() || !c.Answered.After(l.Time)):
			return -1
		}
		return 0
	}
	wanted := checks[0]
	for i := 1; i < len(checks) && !choice.Later; i++ {
		before, c := checks[i-1], checks[i]
		if !authChanged(before, c) {
			continue
		}
		o := order(before, c)
		included := o < 0 || last > before.Revision
		if o == 0 && (included || choice.Unordered == nil) {
			choice.Unordered, choice.UnorderedIncluded = &AuthChange{before.Asked, c.Answered, c.Auth.Enabled}, included
		}
		if choice.Later = !included; included {
			wanted = c
		}
	}

	saved := j.SavedAuthRevision(wanted.Auth.Revision)
	if newest := j.SavedAuthRevision(math.MaxUint64); l == (Limits{}) && newest > wanted.Auth.Revision {
		choice.Auth, choice.AsOf = j.savedAuth(newest), wanted.Asked // saved after the last check
		return choice
	}
	if choice.Auth = j.savedAuth(saved); choice.Auth != nil {
		choice.Auth.Enabled = wanted.Auth.Enabled
	}
	complete := saved == wanted.Auth.Revision && !wanted.Denied
	choice.AsOf = checks[0].Asked
	for _, c := range checks {
		if c.Auth.Revision <= saved && c.Auth.Compare(wanted.Auth) <= 0 && !c.Denied {
			choice.AsOf = c.Asked
		}
	}
	if !complete {
		choice.Unsaved = &AuthChange{choice.AsOf, wanted.Answered, wanted.Auth.Enabled}
	}
	return choice
}
