package availability

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

// An outcome is a kind of harm that a client can suffer.
type outcome int

const (
	failedRequest outcome = iota
	// laterFailure is a failed request that began after the event. A system that recovers slowly has many, which must not hide the
	// other system's failures during the event.
	laterFailure
	lostLease
	endedWatch
	noRecovery
	outcomeCount
)

// outcomeNames are also the terms of docs/compatibility.md.
var outcomeNames = [outcomeCount]string{"failed requests", "later failures", "lost leases", "ended watches", "no recovery"}

// A tally is what one kind of client has experienced in one run.
type tally struct {
	requests int
	counts   [outcomeCount]int
	first    [outcomeCount]string // describes the first case of each outcome
}

// tallies has a tally for each name in clientKinds.
type tallies map[string]tally

// A cell is the unit of the comparison.
type cell struct {
	event, client string
	outcome       outcome
}

func (c cell) String() string {
	return fmt.Sprintf("%s of %s in %s", outcomeNames[c.outcome], c.client, c.event)
}

func allCells(event string) (cells []cell) {
	for _, kind := range clientKinds {
		for o := range outcomeCount {
			cells = append(cells, cell{event, kind.name, o})
		}
	}
	return cells
}

// A comparison is one run of an event on both systems.
type comparison struct{ ours, etcd tallies }

func (r comparison) counts(c cell) (ours, etcd int) {
	return r.ours[c.client].counts[c.outcome], r.etcd[c.client].counts[c.outcome]
}

// isWorse reports whether QuorumKV's count exceeds etcd's by more than one standard deviation of a Poisson count. Without that margin,
// every eighth cell in which both systems do equally badly would fail. Where etcd has no case, a single one is worse.
func (r comparison) isWorse(c cell) bool {
	ours, etcd := r.counts(c)
	return float64(ours-etcd) > math.Sqrt(float64(etcd))
}

func describeCell(c cell, runs []comparison) string {
	var counts []string
	for _, run := range runs {
		ours, etcd := run.counts(c)
		counts = append(counts, fmt.Sprintf("%d against etcd's %d", ours, etcd))
	}
	return fmt.Sprintf("%s; the first case: %s", strings.Join(counts, ", "), runs[0].ours[c.client].first[c.outcome])
}

// markdown marks the cells in which QuorumKV is worse.
func (r comparison) markdown(event string, listed exceptions) string {
	var text strings.Builder
	fmt.Fprintf(&text, "| client | requests | %s |\n|---|%s\n", strings.Join(outcomeNames[:], " | "), strings.Repeat("---:|", int(outcomeCount)+1))
	for _, kind := range clientKinds {
		fmt.Fprintf(&text, "| %s | %d / %d |", kind.name, r.ours[kind.name].requests, r.etcd[kind.name].requests)
		for o := range outcomeCount {
			c, format := cell{event, kind.name, o}, " %d / %d |"
			if r.isWorse(c) && listed.covers(c) {
				format = " %d / %d (listed) |"
			} else if r.isWorse(c) {
				format = " **%d / %d** |"
			}
			ours, etcd := r.counts(c)
			fmt.Fprintf(&text, format, ours, etcd)
		}
		text.WriteString("\n")
	}
	return text.String()
}

func TestWhichCountsAreWorse(t *testing.T) {
	for _, tc := range []struct {
		ours, etcd int
		worse      bool
	}{{0, 0, false}, {1, 0, true}, {1, 1, false}, {3, 1, true}, {110, 100, false}, {111, 100, true}, {0, 100, false}} {
		lost := func(count int) tallies { return tallies{"any": {counts: [outcomeCount]int{lostLease: count}}} }
		run := comparison{ours: lost(tc.ours), etcd: lost(tc.etcd)}
		if got := run.isWorse(cell{client: "any", outcome: lostLease}); got != tc.worse {
			t.Errorf("%d against %d: got worse=%v", tc.ours, tc.etcd, got)
		}
	}
}
