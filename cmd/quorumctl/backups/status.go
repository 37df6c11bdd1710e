package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// lateAfter is how old the newest mark of a backup that works can be: it is made every ten seconds.
const lateAfter = time.Minute

// exitLate is the exit code of `backup status` when the newest writes are missing.
const exitLate = 1

const statusHelp = `Verify a continuous backup and list what can be restored from it. The command does not contact a server.

It runs a trial restore that reads all files and writes nothing, so it takes as long as reading the whole backup.
With --quick it only reads the time up to which the backup is complete, which shows whether the backup is still
running.

A GAP line is a period that a restore with --time cannot resolve. An INCOMPLETE line means that changes to users and
roles are missing.

The exit code is 0 if the backup contains everything that was written until a minute ago. It is 1 if the backup of
any cluster in the directory is further behind, if the backup has lost its permission, or if its source has lost
history (CONFLICT). It is 2 if the directory cannot be read.`

func newStatus(run *program.Run) *cobra.Command {
	var quick bool
	cmd := &cobra.Command{
		Use:   "status <directory>",
		Short: "Verify a continuous backup and list what it can restore",
		Long:  statusHelp,
		Example: `  quorumctl backup status backups
  quorumctl backup status backups -w json`,
	}
	cmd.Flags().BoolVar(&quick, "quick", false, "only check that the backup is up to date; do not verify the files")
	cmd.RunE = datadir.Command(func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return exit.Errorf(datadir.ExitNotDone, "backup status takes one argument, the backup directory").
				Hint("for example: quorumctl backup status backups")
		}
		printer, err := program.OpenPrinter(run, cmd, output.NewReport)
		if err != nil {
			return err
		}
		all, lineages, err := examine(cmd.Context(), args[0], quick)
		if err != nil {
			f := exit.Errorf(datadir.ExitNotDone, "%w", err)
			switch explained := new(exit.Error); {
			case errors.As(err, &explained):
				return explained
			case errors.Is(err, fs.ErrPermission):
				f.Hint("run the command as the user that runs `quorumctl backup run`")
			case errors.Is(err, fs.ErrNotExist):
				f.Hint("specify the directory that was passed to `quorumctl backup run --to`")
			}
			return f
		}
		r := newReport(args[0], all, lineages, time.Now())
		if err := printer.Print(r, r.write); err != nil {
			return err
		}
		if !r.Current {
			return &exit.Error{Code: exitLate}
		}
		return nil
	})
	return cmd
}

// patience is how long the disk may take for the next part of a backup.
const patience = time.Minute

// examine ends when a share hangs: whoever calls the command again and again wants to know just that.
func examine(ctx context.Context, folder string, quick bool) ([]backup.State, [][]chain.Chain, error) {
	type result struct {
		all      []backup.State
		lineages [][]chain.Chain
		err      error
	}
	done, late := make(chan result, 1), time.NewTimer(patience)
	defer late.Stop()
	go func() { // for ever, if the share never answers
		var r result
		if quick {
			r.all, r.err = backup.Glance(folder)
		} else {
			r.all, r.err = backup.Examine(ctx, folder, func() { late.Reset(patience) })
		}
		if r.err == nil {
			r.lineages, r.err = chain.Lineages(os.DirFS(folder))
		}
		done <- r
	}()
	select {
	case r := <-done:
		return r.all, r.lineages, r.err
	case <-late.C:
		return nil, nil, exit.Errorf(datadir.ExitNotDone, "timed out reading %s", folder).
			Hint("check the disk or network share that holds the directory")
	}
}

// report is what `backup status` prints.
type report struct {
	Current   bool             `json:"current"`
	Clusters  []clusterReport  `json:"clusters"`
	Chains    []chainReport    `json:"chains"`
	Gaps      []gapReport      `json:"gaps,omitempty"`
	Conflicts []conflictReport `json:"conflicts,omitempty"`

	folder string
}

// clusterReport is about the newest chain of a cluster that was ever complete.
type clusterReport struct {
	ID       string     `json:"id"`
	Chain    string     `json:"chain"`
	Complete *time.Time `json:"complete_until,omitempty"` // missing if the chain is damaged
	Current  bool       `json:"current"`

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

	unread bool
}

func newReport(folder string, all []backup.State, lineages [][]chain.Chain, now time.Time) report {
	r := report{folder: folder, Clusters: []clusterReport{}, Chains: []chainReport{}}
	r.Gaps, r.Conflicts = findGaps(all), findConflicts(lineages)
	for _, s := range all {
		c := chainReport{Name: s.Name, Snapshot: s.Snapshot, Last: s.Last, Bytes: s.Bytes, Lacks: lacks(s), unread: s.Unread}
		if s.Unread && s.Mark != nil {
			c.Last = s.Mark.Revision
		}
		if !s.LastTime.IsZero() {
			c.LastTime = &s.LastTime
		}
		if s.Damage != nil {
			c.Damage = s.Damage.Error()
		}
		r.Chains = append(r.Chains, c)
	}
	newest := backup.Newest(all)
	r.Current = len(newest) > 0 && len(r.Conflicts) == 0
	for _, s := range newest {
		c := clusterReport{ID: fmt.Sprintf("%x", s.ClusterID), Chain: s.Name, unread: s.Unread, lacks: lacks(s) != ""}
		_, c.lockedOut = s.Journal.Lockout()
		if until, ok := s.Current(); ok {
			c.Complete, c.age = &until, now.Sub(until)
			c.Current = c.age <= lateAfter && !c.lockedOut && (s.Journal.IsEmpty() || s.Journal.Confirms(*s.Mark))
		}
		r.Current = r.Current && c.Current
		r.Clusters = append(r.Clusters, c)
	}
	return r
}

func lacks(s backup.State) string {
	if s.Mark == nil {
		return ""
	}
	last := max(s.Last, s.Mark.Revision)
	texts := []string{
		backup.AuthLacks(s.Chain, s.Journal, *s.Mark, s.Journal.ChooseAuth(last, chain.Limits{})), backup.LockoutLacks(s.Journal, *s.Mark, last),
	}
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), "; ")
}

const timeLayout = "2006-01-02 15:04:05"

func (r report) write(out io.Writer) {
	if len(r.Chains) > 0 {
		w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "CHAIN\tREVISIONS\tLAST WRITE (UTC)\tSIZE")
		for _, c := range r.Chains {
			revisions, last := "none", "-"
			switch {
			case c.unread && c.Last > 0:
				revisions = fmt.Sprintf("up to %d", c.Last)
			case c.Snapshot > 0:
				revisions = fmt.Sprintf("%d to %d", c.Snapshot, c.Last)
			}
			if c.LastTime != nil {
				last = c.LastTime.UTC().Format(timeLayout)
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", c.Name, revisions, last, output.SizeText(c.Bytes))
		}
		w.Flush()
		fmt.Fprintln(out)
	}
	for _, c := range r.Chains {
		if c.Damage != "" {
			fmt.Fprintf(out, "DAMAGED: %s: %s\n", c.Name, c.Damage)
		}
		if c.Lacks != "" {
			fmt.Fprintf(out, "INCOMPLETE: %s: %s\n", c.Name, c.Lacks)
		}
	}
	for _, gap := range r.Gaps {
		gap.write(out)
	}
	for _, conflict := range r.Conflicts {
		conflict.write(out, r.folder)
	}
	for _, c := range r.Clusters {
		except := ""
		if c.lacks {
			except = ", except for the changes to users named above"
		}
		switch {
		case c.Complete == nil:
			fmt.Fprintf(out, "LATE: cluster %s: the newest chain, %s, is damaged. Restart `quorumctl backup run` to start a new chain\n",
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
				c.Complete.UTC().Format(timeLayout), except)
		case c.Current:
			fmt.Fprintf(out, "Cluster %s: everything written until %s is there%s\n", c.ID, c.Complete.UTC().Format(timeLayout), except)
		default:
			missing := "nothing was backed up"
			if c.lacks { // keys may still arrive
				missing = "the backup has not been complete"
			}
			fmt.Fprintf(out, "LATE: cluster %s: %s in the last %v. Is `quorumctl backup run` running?\n", c.ID, missing, c.age.Round(time.Second))
			r.adviseMove(out, c)
		}
	}
	if len(r.Clusters) == 0 {
		fmt.Fprintf(out, "LATE: %s has no complete backup. Is `quorumctl backup run` running?\n", r.folder)
	}
}

// adviseMove is for a late cluster in a folder that also has a current one.
func (r report) adviseMove(out io.Writer, late clusterReport) {
	if slices.ContainsFunc(r.Clusters, func(other clusterReport) bool { return other.Current }) {
		old := filepath.Join(r.folder, backup.OldFolder)
		fmt.Fprintf(out, "      If a restore replaced this cluster, move its chains away: mkdir -p %s && mv %s %s\n", old,
			filepath.Join(r.folder, "*-"+late.ID), old)
	}
}
