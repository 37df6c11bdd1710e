package snapshots

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// defaultQuota is that of a server whose --quota-backend-bytes is not set.
const defaultQuota = 2 << 30

// write is the text of `snapshot restore`.
func (r restored) write(w io.Writer, file string) {
	fmt.Fprintf(w, "%s has what was in %s: %s, %s. It is a new cluster of %s.\n\n", r.dir, file,
		datadir.Counted(r.Keys, "key"), datadir.Counted(r.Leases, "lease"), datadir.Counted(len(r.Members), "member"))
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
		notes = append(notes, r.Chain.note())
	}
	if r.Chain != nil && !r.withoutAuth {
		notes = append(notes, r.Chain.usersNote(r.Founded))
	}
	if r.unverified != nil {
		notes = append(notes, fmt.Sprintf("the file was not verified: %v. It may lack the newest writes", r.unverified))
	}
	if s.EmptyRows > 0 {
		notes = append(notes, "a server of etcd with this data tells another HashKV: an earlier restore has left a row there that is no key")
	}
	if s.LostLeases > 0 {
		notes = append(notes, fmt.Sprintf("there were keys of %s that did not exist any more. They have new leases now, which end in "+
			"285 years", datadir.Counted(s.LostLeases, "lease")))
	}
	if s.Users+s.Roles > 0 {
		notes = append(notes, fmt.Sprintf("%s and %s were left out. Whoever reaches the cluster may read and write everything",
			datadir.Counted(s.Users, "user"), datadir.Counted(s.Roles, "role")))
	}
	if r.exact {
		notes = append(notes, "clients may miss changes, unless nobody has written to the old cluster since the snapshot, or watched it")
	}
	if r.LiveBytes > defaultQuota {
		notes = append(notes, fmt.Sprintf("the keys take %d bytes, which is above the default quota. Start the members with a higher "+
			"--quota-backend-bytes, or they refuse to write", r.LiveBytes))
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
	steps := []string{"If this replaces a cluster that still runs, stop that one: clients could go on writing there. With Kubernetes, stop " +
		"all API servers first."}
	give := "Give %s to the user that the server runs as: chown -R USER %s"
	if len(r.Members) == 1 {
		return append(steps, fmt.Sprintf(give, "the folder", r.dir),
			"Start the member with its usual flags, without --initial-cluster:\nquorumkv --data-dir "+r.dir+" ...",
			"Start the clients; with Kubernetes, the API servers.")
	}
	var copies strings.Builder
	for _, m := range r.Members {
		fmt.Fprintf(&copies, "\n%s  to the machine of %s, %s", m.Folder, m.Name, strings.Join(m.PeerURLs, ","))
	}
	fmt.Fprintf(&copies, "\nThe copy itself must be the member's --data-dir, with the file identity directly in it; %s is not a data directory."+
		"\nThe target of `scp -r` or `cp -r` must not exist yet. Do not repeat the restore on each machine: each run makes another cluster.", r.dir)
	return append(steps, "Copy each folder to where its member keeps its data, and use it there only:"+copies.String(),
		fmt.Sprintf(give, "each", "FOLDER"),
		"Start all members with their usual flags, and --initial-cluster as it was given here.",
		"Start the clients; with Kubernetes, the API servers.")
}
