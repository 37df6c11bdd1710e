package backups

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// lateAfter is how old the newest mark of a backup that works can be: it is made every ten seconds.
const lateAfter = time.Minute

// report is what `backup status` prints.
type report struct {
	Current   bool             `json:"current"`
	Clusters  []clusterReport  `json:"clusters"`
	Chains    []chainReport    `json:"chains"`
	Gaps      []gapReport      `json:"gaps,omitempty"`
	Conflicts []conflictReport `json:"conflicts,omitempty"`

	repo     backup.Repository
	oldChain bool // the report is about one chain, which is not the newest
}

// clusterReport is about the newest chain of a cluster that was ever complete.
type clusterReport struct {
	ID       string     `json:"id"`
	Chain    string     `json:"chain"`
	Complete *time.Time `json:"complete_until,omitempty"` // missing if the chain is damaged
	Current  bool       `json:"current"`
	// ReplacedBy is the cluster whose backup began after this one had ended.
	ReplacedBy string `json:"replaced_by,omitempty"`

	last      int64 // revision
	age       time.Duration
	unread    bool
	lacks     bool // changes to users
	lockedOut bool
}

// chainReport leaves out what is not known.
type chainReport struct {
	Name     string     `json:"name"`
	Snapshot int64      `json:"snapshot_revision,omitempty"`
	Last     int64      `json:"last_revision,omitempty"`
	LastTime *time.Time `json:"last_time,omitempty"`
	Bytes    int64      `json:"bytes"`
	Damage   string     `json:"damage,omitempty"`
	Lacks    string     `json:"lacks,omitempty"` // changes that a restore of the whole chain would not have
	// Encrypted chains are Untried without their secret key: the objects were verified, but no restore was tried.
	Encrypted bool `json:"encrypted,omitempty"`
	Untried   bool `json:"untried,omitempty"`

	Unreadable string `json:"unreadable,omitempty"`
	Future     bool   `json:"future,omitempty"`
	Kept       bool   `json:"kept,omitempty"` // no later chain is proven to continue its history, so it never expires

	state backup.State
}

// newReport describes the examined chains, which are some of heads.
func newReport(repo backup.Repository, heads []backup.Head, all []backup.State, now time.Time) report {
	r := report{repo: repo, Current: true, Clusters: []clusterReport{}, Chains: []chainReport{}, Gaps: findGaps(all)}
	unproven, successors := backup.Unproven(heads), backup.Successors(heads)
	for _, s := range all {
		c := chainReport{Name: s.Name, Snapshot: s.Snapshot, Last: s.Last, Bytes: s.Bytes, Lacks: lacks(s), state: s}
		c.Encrypted, c.Untried, c.Future = s.Encrypted(), s.Untried, s.InFuture(now)
		c.Kept = slices.Contains(unproven, s.Name) || successors[s.ClusterID] != 0
		if s.Unreadable != nil {
			c.Unreadable = s.Unreadable.Error()
		}
		if s.Unread && s.Mark != nil {
			c.Last = s.Mark.Revision
		}
		if !s.LastTime.IsZero() {
			c.LastTime = &s.LastTime
		}
		if s.Damage != nil {
			c.Damage = s.Damage.Error()
		}
		r.Chains, r.Current = append(r.Chains, c), r.Current && !c.Future
		if backup.IsNewest(heads, s.Head) {
			cluster := newClusterReport(s, now, successors[s.ClusterID])
			cluster.last = c.Last
			r.Clusters, r.Current = append(r.Clusters, cluster), r.Current && (cluster.Current || cluster.ReplacedBy != "")
		}
	}
	r.Current = r.Current && len(r.Clusters) > 0
	return r
}

func newClusterReport(s backup.State, now time.Time, successor uint64) clusterReport {
	c := clusterReport{ID: fmt.Sprintf("%x", s.ClusterID), Chain: s.Name, unread: s.Unread, lacks: lacks(s) != "", lockedOut: s.LockedOut()}
	if until, ok := s.Current(); ok {
		c.Complete, c.age = &until, now.Sub(until)
		c.Current = c.age.Abs() <= lateAfter && !c.lockedOut && (s.Journal.IsEmpty() || s.Journal.Confirms(*s.Mark))
	}
	if successor != 0 {
		c.ReplacedBy = fmt.Sprintf("%x", successor)
	}
	return c
}

func lacks(s backup.State) string {
	unread, cutOff := s.Archived && s.Journal.IsEmpty(), s.Damage != nil && (s.Archived || s.Journal.IsEmpty())
	if s.Mark == nil || s.Unreadable != nil || unread || cutOff {
		return ""
	}
	last := max(s.Last, s.Mark.Revision)
	texts := []string{
		backup.AuthLacks(s.Chain, s.Journal, *s.Mark, s.Journal.ChooseAuth(last, chain.Limits{})), backup.LockoutLacks(s.Journal, *s.Mark, last),
	}
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), "; ")
}

func (r report) write(out io.Writer) {
	if len(r.Chains) > 0 {
		w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "CHAIN\tREVISIONS\tLAST WRITE (UTC)\tSIZE")
		for _, c := range r.Chains {
			revisions, last := "none", "-"
			switch {
			case c.state.Unread && c.Last > 0:
				revisions = fmt.Sprintf("up to %d", c.Last)
			case c.Snapshot > 0:
				revisions = fmt.Sprintf("%d to %d", c.Snapshot, c.Last)
			}
			if c.LastTime != nil {
				last = strings.TrimSuffix(backup.Moment(*c.LastTime), " UTC") // exact, so that it works as --time
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", c.Name, revisions, last, display.EtcdctlBytes(c.Bytes))
		}
		w.Flush()
		fmt.Fprintln(out)
	}
	var keptBytes int64
	for _, c := range r.Chains {
		if c.Damage != "" {
			fmt.Fprintf(out, "DAMAGED: %s: %s\n", c.Name, c.Damage)
		}
		if c.Unreadable != "" {
			fmt.Fprintf(out, "UNREADABLE: %s: %s\n", c.Name, c.Unreadable)
		}
		if c.Kept {
			keptBytes += c.Bytes
			fmt.Fprintf(out, "KEPT: %s may have another history than the newest chain, so retention keeps it (%s)\n", c.Name,
				display.EtcdctlBytes(c.Bytes))
		}
		if s := c.state; s.Mark == nil && s.Head.Damage == nil {
			fmt.Fprintf(out, "UNFINISHED: %s is still being uploaded, was interrupted, or has lost its object complete\n", c.Name)
		}
		if c.Lacks != "" {
			fmt.Fprintf(out, "INCOMPLETE: %s: %s\n", c.Name, c.Lacks)
		}
	}
	if kept := r.names(func(c chainReport) bool { return c.Kept }); len(kept) > 0 {
		fmt.Fprintf(out, "      Kept chains take %s, and may have writes that exist nowhere else. When you no longer need them, move them away "+
			"and delete them there: %s\n", display.EtcdctlBytes(keptBytes), moveCommand(r.repo, kept))
	}
	if future := r.names(func(c chainReport) bool { return c.Future }); len(future) > 0 {
		fmt.Fprintf(out, "FUTURE: %s is dated in the future, so a restore with --time can miss it and all later chains.\n"+
			"      Check the clocks of this machine and the backup host. If the backup host's was ahead, stop the backup, move the chains away, "+
			"and start it again: %s\n", future[0], moveCommand(r.repo, future))
	}
	for _, gap := range r.Gaps {
		gap.write(out)
	}
	for _, conflict := range r.Conflicts {
		conflict.write(out, r.repo)
	}
	for _, c := range r.Clusters {
		except := ""
		if c.lacks {
			except = ", except for the changes to users named above"
		}
		switch {
		case c.ReplacedBy != "":
			fmt.Fprintf(out, "Cluster %s was replaced by cluster %s in this destination. If it is still running, it is NOT backed up here.\n"+
				"      Its backup ends at revision %d. If you recovered or restored a lower revision, restore %s to get the later writes\n",
				c.ID, c.ReplacedBy, c.last, c.Chain)
		case c.age < -lateAfter: // the line FUTURE explains it
		case c.Complete == nil:
			fmt.Fprintf(out, "LATE: cluster %s: the newest chain, %s, is damaged. Restart `quorumctl backup run` to start a new chain\n"+
				"      If this is a copy of a running backup, copy it again instead, with the files named complete first\n",
				c.ID, c.Chain)
		case c.lockedOut:
			fmt.Fprintf(out, "LATE: cluster %s: the backup lost its permission. Start `quorumctl backup run` again; %s\n", c.ID, backup.NeedsRoot)
			r.adviseMove(out, c)
		case !c.Current && c.age <= lateAfter:
			fmt.Fprintf(out, "LATE: cluster %s: the journal of %s ends too early. Restart `quorumctl backup run` to save "+
				"the users again\n",
				c.ID, c.Chain)
		case c.Current && c.unread:
			fmt.Fprintf(out, "Cluster %s: everything written until %s is there%s, if the files are intact: --quick does "+
				"not verify them\n", c.ID,
				c.Complete.UTC().Format(time.DateTime), except)
		case c.Current:
			fmt.Fprintf(out, "Cluster %s: everything written until %s is there%s\n", c.ID, c.Complete.UTC().Format(time.DateTime), except)
		default:
			missing := "nothing was backed up"
			if c.lacks { // keys may still arrive
				missing = "the backup has not been complete"
			}
			fmt.Fprintf(out, "LATE: cluster %s: %s in the last %v. Is `quorumctl backup run` running?\n", c.ID, missing, c.age.Round(time.Second))
			r.adviseMove(out, c)
		}
	}
	if len(r.Clusters) == 0 && !r.oldChain {
		fmt.Fprintf(out, "LATE: %s has no complete backup. Is `quorumctl backup run` running?\n", r.repo.Path(""))
	}
	if untried := r.names(func(c chainReport) bool { return c.Untried }); len(untried) > 0 {
		fmt.Fprintf(out, "No restore was tried for %s (the newest is %s). To check that you have the secret key, add it with --identity\n",
			display.Count(len(untried), "encrypted chain"), untried[len(untried)-1])
	}
}

func (r report) names(match func(chainReport) bool) (names []string) {
	for _, c := range r.Chains {
		if match(c) {
			names = append(names, c.Name)
		}
	}
	return names
}

// adviseMove is for a late cluster in a folder that also has a current one.
func (r report) adviseMove(out io.Writer, late clusterReport) {
	if slices.ContainsFunc(r.Clusters, func(other clusterReport) bool { return other.Current }) {
		names := r.names(func(c chainReport) bool { return fmt.Sprintf("%x", c.state.ClusterID) == late.ID })
		fmt.Fprintf(out, "      If that cluster is gone, you can move its chains away: %s\n", moveCommand(r.repo, names))
	}
}

// moveCommand returns the shell command that moves chains to the subdirectory old.
func moveCommand(repo backup.Repository, names []string) string {
	old := shellword.Quote(repo.Path(backup.OldFolder))
	if repo.Dir == "" {
		return fmt.Sprintf("for c in %s; do aws s3 mv --recursive %s/$c/ %s/$c/; done", strings.Join(names, " "), shellword.Quote(repo.Path("")), old)
	}
	var paths []string
	for _, name := range names {
		paths = append(paths, shellword.Quote(repo.Path(name)))
	}
	return fmt.Sprintf("mkdir -p %s && mv %s %s", old, strings.Join(paths, " "), old)
}
