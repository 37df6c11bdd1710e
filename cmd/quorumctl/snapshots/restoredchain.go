package snapshots

import (
	"cmp"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// restoredChain says up to where a chain was restored.
type restoredChain struct {
	Folder       string     `json:"folder"`
	LastRevision int64      `json:"lastRevision"`
	LastTime     *time.Time `json:"lastTime,omitempty"`     // missing if the revision is the snapshot's
	NextRevision int64      `json:"nextRevision,omitempty"` // the first that --time has left out
	NextTime     *time.Time `json:"nextTime,omitempty"`
	// CompleteUntil is the time up to which the result is proven to have every write. It is missing if that time is unknown.
	CompleteUntil time.Time `json:"completeUntil,omitzero"`
	// UsersTime is the last time at which the source is known to have had the restored users, roles and authentication setting, but
	// not after --time unless they include a change that may be later.
	UsersTime time.Time `json:"usersTime"`

	laterUsers bool // users changed after the restore point
}

func (c *chainSource) restored() *restoredChain {
	r := &restoredChain{
		Folder: c.path(), LastRevision: c.last(), UsersTime: cmp.Or(c.users.AsOf, c.Began), laterUsers: c.users.Later,
		CompleteUntil: c.completeUntil(),
	}
	if at := c.limits.Time; at.Before(r.UsersTime) && !at.Before(c.Began) && !c.users.UnorderedIncluded {
		r.UsersTime = at.UTC()
	}
	if c.part.End.Revision != nil {
		r.LastTime = &c.part.End.Time
	}
	if c.part.Left.Revision != nil {
		r.NextRevision, r.NextTime = c.part.Left.Number(), &c.part.Left.Time
	}
	return r
}

// last is the newest revision that was restored.
func (c *chainSource) last() int64 {
	if c.part.Left.Revision != nil {
		return c.part.Left.Number() - 1
	}
	return c.part.Last()
}

func (r *restoredChain) note() string {
	text := fmt.Sprintf("all revisions up to %d were restored", r.LastRevision)
	if r.LastTime != nil {
		text += "; the backup received the last one at " + backup.Moment(*r.LastTime)
	}
	if r.NextTime != nil {
		text += fmt.Sprintf(". The next revision, received at %s, and all later ones were not restored", backup.Moment(*r.NextTime))
	}
	return text
}

func (r *restoredChain) timeNote() string {
	if r.CompleteUntil.IsZero() {
		return "the backup does not show up to which time the result is complete"
	}
	return "the result has every write until at least " + backup.Moment(r.CompleteUntil)
}

func (r *restoredChain) usersNote(f convert.Founded) string {
	setting := "disabled"
	if f.AuthEnabled {
		setting = "enabled"
	}
	text := fmt.Sprintf("users and roles are as of %s: %s, %s. Authentication is %s", backup.Moment(r.UsersTime),
		display.Count(f.Users, "user"), display.Count(f.Roles, "role"), setting)
	if r.laterUsers {
		text += ". Later changes to users and roles were not restored"
	}
	return text
}

// checkAuth refuses a result that is open to every client, although the old cluster had authentication at that point.
func (c *chainSource) checkAuth(f convert.Founded, withoutAuth bool) error {
	wasEnabled := c.users.Unsaved != nil && c.users.Unsaved.Enabled
	if !wasEnabled || f.AuthEnabled || withoutAuth {
		return nil
	}
	return exit.Errorf(exit.Failure, "authentication was enabled in the old cluster, but %s lacks the users that it needs, so every client "+
		"would have full access to the new one", c.Name).
		Hint("add --without-auth; before clients connect, create the users, including root, and run `quorumctl auth enable`")
}

// authWarnings say what the restored users may lack.
func (c *chainSource) authWarnings() (warnings []string) {
	if lacks := backup.AuthLacks(c.Chain, c.journal, c.mark, c.users); lacks != "" {
		warnings = append(warnings, lacks+". Before clients connect, check `quorumctl auth status`, `user list` and `role list`")
	}
	if u := c.users.Unordered; u != nil {
		outcome := "left out, because all restored revisions are older"
		if c.users.UnorderedIncluded {
			outcome = "included, because restored keys may have been written after it"
		}
		warnings = append(warnings, fmt.Sprintf("users, roles or the authentication setting changed between %s and %s, and the backup cannot "+
			"order that change relative to the restore point. The change is %s", backup.Moment(u.From), backup.Moment(u.To), outcome))
	}
	return warnings
}

// leaseWarnings are about leases whose TTL the backup lacks.
func leaseWarnings(f convert.Founded) (warnings []string) {
	if f.GuessedLeases > 0 {
		warnings = append(warnings, fmt.Sprintf("the TTL of %s with keys is unknown, because the lease ended before the backup could read it. "+
			"Those keys expire %d s after the cluster starts, unless a client renews the lease", display.Count(f.GuessedLeases, "lease"),
			backup.GuessedLeaseTTL))
	}
	return warnings
}
