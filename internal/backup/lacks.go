package backup

import (
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/storage/chain"
)

// NeedsRoot is the advice for a backup that the server denies.
const NeedsRoot = "backups need the root role. For a client certificate named NAME, run as the root user: quorumctl user add NAME " +
	"--no-password && quorumctl user grant-role NAME root"

// OldFolder is the subfolder to which `backup status` advises moving chains.
const OldFolder = "old"

// Moment formats a time for messages about a backup, in a form that `snapshot restore --time` accepts without the zone.
func Moment(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.000") + " UTC" }

// LockoutLacks says what a chain lacks whose backup lost its permission, or returns "". last is the chain's last revision.
func LockoutLacks(j *chain.Journal, mark chain.Mark, last int64) string {
	at, ok := j.Lockout()
	if !ok {
		return ""
	}
	return fmt.Sprintf("writes and changes to users after %s may be missing: the backup lost its permission at %s, because authentication "+
		"was enabled or its user or role was changed", Moment(CompleteUntil(j, mark, last)), Moment(at))
}

// CompleteUntil returns the last time at which the source is known to have had no revision above last, the chain's last revision.
func CompleteUntil(j *chain.Journal, mark chain.Mark, last int64) time.Time {
	if until := j.NewestUntil(last); until.After(mark.Time) {
		return until
	}
	return mark.Time
}

// AuthLacks says which changes of users, roles and the authentication setting a restore of a chain lacks, or returns "". mark is the
// chain's mark, if it has one, and choice is what the journal chose for that restore.
func AuthLacks(c chain.Chain, j *chain.Journal, mark chain.Mark, choice chain.AuthChoice) string {
	const changes = "changes to users, roles and the authentication setting"
	switch {
	case choice.AsOf.IsZero():
		return fmt.Sprintf("%s after the snapshot of %s are missing: the backup did not record them (an earlier quorumctl wrote it, or "+
			"the source is etcd 3.4), or its journal is lost", changes, Moment(c.Began))
	case choice.Unsaved != nil:
		return fmt.Sprintf("%s between %s and %s are missing: the backup saw them and did not save them", changes,
			Moment(choice.Unsaved.From), Moment(choice.Unsaved.To))
	case mark.Revision != 0 && !choice.Later && !j.Confirms(mark):
		return fmt.Sprintf("%s after %s are missing: the journal is corrupt, or an earlier quorumctl continued the backup", changes,
			Moment(choice.AsOf))
	}
	return ""
}
