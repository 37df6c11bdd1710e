package report

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
)

// Partition is what the clients on both sides saw of a round that cut off a minority.
type Partition struct {
	Round int `json:"round"`
	Span      // until the removal of the fault began
	// Context is the time around the round in which the chart groups the members by these sides.
	Context  Span          `json:"context"`
	Majority PartitionSide `json:"majority"`
	Minority PartitionSide `json:"minority"`
}

// PartitionSide is one side of a Partition.
type PartitionSide struct {
	Members []string `json:"members"`
	// Writes were sent and acknowledged while the partition was in effect.
	Writes int `json:"writes"`
	// Outage is the longest time without an acknowledged write, including the recovery.
	Outage Span `json:"outage"`
	// Holder is set if a client of this side held the lock when the partition began.
	Holder *Hold `json:"lock_holder,omitempty"`
	// LockAcquired is when a client of this side first acquired the lock during the partition, or 0.
	LockAcquired time.Duration `json:"lock_acquired,omitempty"`
}

// Hold is one tenure of the lock, from its acquisition to the last fenced write that was accepted.
type Hold struct {
	Member string `json:"member"` // of the holder's endpoint
	Span
	// Believed is the end of the holder's last attempt to write. Rejected says that the store has refused this write, because the lock was lost.
	Believed time.Duration `json:"believed"`
	Rejected bool          `json:"rejected,omitempty"`
}

// namedSide is a side with the name that is also its CSS class.
type namedSide struct {
	name string
	PartitionSide
}

func (p Partition) sides() []namedSide {
	return []namedSide{{"majority", p.Majority}, {"minority", p.Minority}}
}

// SideRow is a side in words.
type SideRow struct{ Name, Members, Writes, Outage, Period, Lock string }

// Rows returns the majority, and then the minority.
func (p Partition) Rows() (rows []SideRow) {
	for _, s := range p.sides() {
		rows = append(rows, SideRow{
			Name: s.name, Members: strings.Join(s.Members, " "), Writes: display.Whole(s.Writes),
			Outage: display.Duration(s.Outage.End - s.Outage.Begin), Period: s.Outage.Period(), Lock: s.lock(),
		})
	}
	return rows
}

// Period returns the span in words.
func (s Span) Period() string { return "from " + instant(s.Begin) + " to " + instant(s.End) }

func instant(at time.Duration) string { return display.Seconds(at, 1) + " s" }

func (s PartitionSide) lock() string {
	var parts []string
	if h := s.Holder; h != nil && h.Rejected {
		parts = append(parts, fmt.Sprintf("held on %s at first; late write rejected at %s", h.Member, instant(h.Believed)))
	} else if h != nil {
		parts = append(parts, fmt.Sprintf("held on %s at first, with a last write at %s", h.Member, instant(h.End)))
	}
	if s.LockAcquired != 0 {
		parts = append(parts, "acquired at "+instant(s.LockAcquired))
	}
	if len(parts) == 0 {
		return "not acquired during the partition"
	}
	return strings.Join(parts, "; ")
}

// mostPartitionsInText keeps the summary on one screen.
const mostPartitionsInText = 1

func (t *text) partitions(all []Partition) {
	for _, p := range all[:min(len(all), mostPartitionsInText)] {
		t.line("")
		t.line("Partition of round %d, %s:", p.Round, p.Period())
		table := tabwriter.NewWriter(t, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "  SIDE\tMEMBERS\tWRITES ACCEPTED\tNO SERVICE")
		for _, row := range p.Rows() {
			fmt.Fprintf(table, "  %s\t%s\t%s\t%s, %s\n", row.Name, display.Printable(row.Members), row.Writes, row.Outage, row.Period)
		}
		table.Flush()
		for _, row := range p.Rows() {
			t.line("  lock in the %s: %s", row.Name, display.Printable(row.Lock))
		}
	}
	t.more(len(all), mostPartitionsInText, "partition", "partitions")
}
