package backups

import (
	"fmt"
	"io"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// gapReport is a period that `snapshot restore --time` cannot restore exactly.
type gapReport struct {
	Chain string    `json:"chain"` // that has the gap, or begins after it
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
	// First and Last are the revisions that were written in the gap. They are missing if only users changed, or if that is unknown.
	First int64 `json:"first_revision,omitempty"`
	Last  int64 `json:"last_revision,omitempty"`
	// BetweenChains means that no state within the gap can be restored. Otherwise --revision restores each of them.
	BetweenChains bool `json:"between_chains,omitempty"`
	// Unrecorded means that the chain has no journal for the period, so it is unknown whether the backup was running.
	Unrecorded bool `json:"unrecorded,omitempty"`
	// ClockStep means that the backup host's clock was set back, so times in the period are ambiguous.
	ClockStep bool `json:"clock_step,omitempty"`
}

// findGaps lists the gaps within the complete chains of a folder, and between them.
func findGaps(all []backup.State) (gaps []gapReport) {
	previous := map[uint64]backup.State{} // by cluster
	for _, s := range all {
		if s.Mark == nil || s.Unreadable != nil {
			if s.Unreadable != nil { // what it covers is unknown
				delete(previous, s.ClusterID)
			}
			continue
		}
		if before, ok := previous[s.ClusterID]; ok {
			gaps = append(gaps, gapBetween(before, s)...)
		}
		previous[s.ClusterID] = s
		for _, g := range s.Gaps() {
			gaps = append(gaps, newGapReport(s.Name, g))
		}
	}
	return gaps
}

// gapBetween returns the gap between two consecutive chains of a cluster, if there is one.
func gapBetween(before, after backup.State) []gapReport {
	gap := gapReport{Chain: after.Name, From: before.Mark.Time, To: after.Began, BetweenChains: true}
	switch {
	case before.Last != 0 && before.Last < after.Snapshot:
		gap.First, gap.Last = before.Last+1, after.Snapshot
		if gap.To.Before(gap.From) { // the name of a chain has whole seconds
			gap.To = gap.From
		}
	case !gap.From.Before(gap.To):
		return nil
	case before.Last != 0 && !before.Archived && before.Journal.IsEmpty(): // earlier builds did not mark a chain when they left it
		return nil
	}
	return []gapReport{gap}
}

func newGapReport(name string, g chain.Gap) gapReport {
	r := gapReport{Chain: name, From: g.From, To: g.To, Unrecorded: g.Unrecorded, ClockStep: g.ClockStep}
	if g.First <= g.Last {
		r.First, r.Last = g.First, g.Last
	}
	return r
}

func (g gapReport) write(out io.Writer) {
	fmt.Fprintf(out, "GAP: %s to %s: ", backup.Moment(g.From), backup.Moment(g.To))
	switch {
	case g.BetweenChains:
		fmt.Fprintf(out, "no chain covers this period; %s starts after it\n", g.Chain)
	case g.ClockStep:
		fmt.Fprintf(out, "the backup host's clock was set back, so these times are ambiguous in %s; restore with --revision\n", g.Chain)
	case g.First != 0 && g.Unrecorded:
		fmt.Fprintf(out, "%s was written by an older quorumctl, which did not record gaps; restore revisions %d to %d with "+
			"--revision\n", g.Chain, g.First, g.Last)
	case g.First != 0:
		fmt.Fprintf(out, "%s has revisions %d to %d, but not when they were written; restore them with --revision\n", g.Chain, g.First, g.Last)
	default:
		fmt.Fprintf(out, "%s has a change to users or roles, but not its time\n", g.Chain)
	}
}
