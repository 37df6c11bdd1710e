package snapshots

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// defaultQuota is that of a server whose --quota-backend-bytes is not set.
const defaultQuota = 2 << 30

const emptyRowsNote = "etcd reports a different HashKV for this data, because an earlier restore left a database row that is not a key"

// write is the text of `snapshot restore`.
func (r restored) write(w io.Writer, file string) {
	fmt.Fprintf(w, "%s has what was in %s: %s, %s. It is a new cluster of %s.\n\n", display.Text(r.dir), display.Text(file),
		display.Count(r.Keys, "key"), display.Count(r.Leases, "lease"), display.Count(len(r.Members), "member"))
	columns := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	heading, revision, blank := "", "", "" // of the column for the revisions after a chain's snapshot
	if r.Chain != nil && r.Chain.LastRevision != r.Snapshot.Revision {
		heading, revision, blank = "restored up to\t", fmt.Sprintf("%d\t", r.Chain.LastRevision), "\t"
	}
	fmt.Fprintf(columns, "\tsnapshot\t%snew cluster\n", heading)
	fmt.Fprintf(columns, "revision\t%d\t%s%d\n", r.Snapshot.Revision, revision, r.Revision)
	fmt.Fprintf(columns, "compacted at\t%s\t%s%s\n", compacted(r.Snapshot.CompactRevision), blank, compacted(r.CompactRevision))
	fmt.Fprintf(columns, "HashKV\t%d\t\n", r.Snapshot.HashKV)
	columns.Flush()
	for _, note := range r.notes() {
		fmt.Fprintf(w, "\nNote: %s.\n", note)
	}
	fmt.Fprintf(w, "\nNext:\n")
	for i, step := range r.next() {
		fmt.Fprintf(w, "%d. %s\n", i+1, strings.ReplaceAll(step, "\n", "\n   "))
	}
}

func compacted(revision int64) string {
	if revision < 0 {
		return "never"
	}
	return fmt.Sprint(revision)
}

// notes are what the new cluster lacks, or has otherwise.
func (r restored) notes() (notes []string) {
	s := r.Snapshot
	if r.Chain != nil {
		notes = append(notes, r.Chain.note(), r.Chain.timeNote())
	}
	if r.Chain != nil && !r.withoutAuth {
		notes = append(notes, r.Chain.usersNote(r.Founded))
	}
	if r.unverified != nil {
		notes = append(notes, fmt.Sprintf("the file was not verified: %v. It may lack the latest writes", r.unverified))
	}
	if s.EmptyRows > 0 {
		notes = append(notes, emptyRowsNote)
	}
	if s.LostLeases > 0 {
		notes = append(notes, fmt.Sprintf("some keys were attached to %s that no longer existed. They now have new leases, which "+
			"expire in 285 years", display.Count(s.LostLeases, "lease")))
	}
	if s.Users+s.Roles > 0 {
		notes = append(notes, fmt.Sprintf("%s and %s were omitted. Any client that can connect can read and write all keys",
			display.Count(s.Users, "user"), display.Count(s.Roles, "role")))
	}
	if r.exact {
		notes = append(notes, "clients may miss changes if any client has written to or watched the old cluster since the snapshot")
	}
	if r.LiveBytes > defaultQuota {
		notes = append(notes, fmt.Sprintf("the keys use %d bytes, which exceeds the default quota. Start the members with a higher "+
			"--quota-backend-bytes, or they reject writes", r.LiveBytes))
	}
	return notes
}

// revisionWarnings are about the default revision of the new cluster.
func revisionWarnings(f convert.Founded, r convert.Revisions) (warnings []string) {
	if f.RevisionGuessed {
		warnings = append(warnings, fmt.Sprintf("this machine's clock (%s) gives no revision above the backup's: the clock is wrong, or an "+
			"earlier restore began ahead of it. The new cluster begins at least 1,000,000,000 above the backup. If the old cluster got past "+
			"revision %d, restore again with --bump-revision", backup.Moment(r.Now), f.Revision))
	}
	if !r.Exact && r.Bump == 0 && f.Revision > convert.MaxExactRevision {
		warnings = append(warnings, "revisions keep more than 14 digits, because the backup has such revisions. Clients in Lua, such as APISIX, "+
			"round them and miss events. For small revisions, copy the keys to an empty cluster with `quorumctl make-mirror`")
	}
	return warnings
}

// next is what to do, in order.
func (r restored) next() []string {
	steps := []string{"If the cluster that this one replaces is still running, stop it, so that clients cannot write to it. With " +
		"Kubernetes, stop all API servers first."}
	give := "Make the user that runs the server the owner of %s: chown -R USER %s"
	if len(r.Members) == 1 {
		return append(steps, fmt.Sprintf(give, "the directory", shellword.Quote(r.dir)),
			"Start the member with its usual flags, without --initial-cluster:\nquorumkv --data-dir "+shellword.Quote(r.dir)+" ...",
			"Start the clients; with Kubernetes, the API servers.")
	}
	var copies strings.Builder
	for _, m := range r.Members {
		fmt.Fprintf(&copies, "\n%s  to the machine of %s, %s", display.Text(m.Folder), display.Text(m.Name), strings.Join(m.PeerURLs, ","))
	}
	fmt.Fprintf(&copies, "\nThe copy itself must be the member's --data-dir, with the file identity directly in it; %s is not a data directory."+
		"\nInto an existing directory, `scp -r` copies one level too deep. Do not repeat the restore on each machine: each run makes another cluster.",
		display.Text(r.dir))
	return append(steps, "Copy each directory to its member's machine, and use it for that member only:"+copies.String(),
		fmt.Sprintf(give, "each directory", "DIR"),
		"Start all members with their usual flags and the same --initial-cluster as in this restore.",
		"Start the clients; with Kubernetes, the API servers.")
}
