package check

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	datacheck "github.com/quorumkv/quorumkv/storage/check"
)

// reportText is the text of `check files`.
type reportText struct {
	dir string
	datacheck.Report
}

func (t reportText) write(w io.Writer) {
	t.writeParts(w)
	for _, f := range t.Findings {
		fmt.Fprintf(w, "\n%s: %s%s\n", strings.ToUpper(string(f.Start)), display.Text(f.File), where(f))
		fmt.Fprintf(w, "  %s\n", display.Text(f.What))
		if f.Then != "" {
			fmt.Fprintf(w, "  at the next start: %s\n", display.Text(f.Then))
		}
		for _, next := range f.Next {
			fmt.Fprintf(w, "  next: %s\n", display.Text(next))
		}
	}
	damages, verdict := 0, "is sound"
	for _, f := range t.Findings {
		if f.Part == datacheck.PartRefused {
			verdict = "was refused by other members: the server does not start on it"
		} else if f.Start != datacheck.Note {
			damages++
		}
	}
	if damages > 0 {
		verdict = "is damaged in " + display.Count(damages, "place")
	}
	fmt.Fprintf(w, "\n%s %s.\n", display.Text(t.dir), verdict)
}

// writeParts prints a line for each part that could be read.
func (t reportText) writeParts(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer w.Flush()
	if id := t.Identity; id != nil {
		fmt.Fprintf(w, "identity\tmember %s of cluster %s\n", id.MemberID, id.ClusterID)
	}
	if h := t.HardState; h != nil {
		fmt.Fprintf(w, "hard state\tterm %d, vote for %s, boot %d\n", h.Term, h.Vote, h.BootEpoch)
	}
	if l := t.Log; l != nil {
		held := datadir.Indexes(l.First, l.Last)
		if l.Last < l.First {
			held = fmt.Sprintf("empty after index %d", l.Last)
		}
		fmt.Fprintf(w, "log\t%s, last term %d, commit hint %d, %s, %d bytes\n", held,
			l.LastTerm, l.Commit, display.Count(l.Segments, "segment"), l.Bytes)
	}
	if s := t.State; s != nil {
		fmt.Fprintf(w, "state\tapplied index %d, term %d; revision %d, %s; %s, %s, %s, %s, %s\n", s.Index, s.Term, s.Revision,
			datadir.Compacted(s.CompactRevision), display.Count(s.Keys, "key"), display.Count(s.Rows, "row"),
			display.Count(s.Leases, "lease"),
			display.Count(len(s.Members), "member"), display.Count(len(s.Alarms), "alarm"))
		for _, m := range s.Members {
			fmt.Fprintf(w, "member\t%s %s %s\n", m.ID, display.Text(m.Name), display.Text(strings.Join(m.PeerURLs, ",")))
		}
		for _, alarm := range s.Alarms {
			fmt.Fprintf(w, "alarm\t%s\n", alarm)
		}
	}
	for _, s := range t.Snapshots {
		fmt.Fprintf(w, "snapshot\tindex %d, term %d, %d bytes\n", s.Index, s.Term, s.Bytes)
	}
}

// where is the place of a finding behind its file's name.
func where(f datacheck.Finding) string {
	var s string
	if f.Offset != nil {
		s += fmt.Sprintf(", offset %d", *f.Offset)
	}
	if f.First != 0 || f.Last != 0 {
		s += ", " + datadir.Indexes(f.First, f.Last)
	}
	return s
}
