// Package live shows a drill while it runs: on a terminal as a small picture that is redrawn in place below the news, and
// elsewhere as plain lines.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Invariants: a frame is one write, and never wider or higher than the terminal, so that nothing flickers or scrolls by
// itself; after Close the cursor is visible, the picture gone and the news left, and nothing is written any more.
package live

import (
	"fmt"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/drill"
)

// View is an observer that a person looks at. Its methods may be called from different goroutines.
type View interface {
	drill.Observer
	// Say shows a line of news that does not come from the drill.
	Say(line string)
	Close()
}

func load(p drill.Progress) string {
	if p.LoadEnded {
		return "the load has ended"
	}
	return fmt.Sprintf("%s writes/s, %s reads/s, %s errors/s",
		display.Whole(p.WritesPerSecond), display.Whole(p.ReadsPerSecond), display.Whole(p.ErrorsPerSecond))
}

// standing says who leads and what was worst so far.
func standing(p drill.Progress) string {
	text := "no leader"
	if p.Leader != "" {
		text = p.Leader + " is leader"
		if p.Term != 0 { // the drill does not record the terms of a restored cluster
			text += fmt.Sprintf(" in term %d", p.Term)
		}
	}
	return text + ", longest gap " + display.Elapsed(p.LongestGap)
}

// violations is empty when there are none.
func violations(n int) string {
	if n == 0 {
		return ""
	}
	return display.Several(n, "violation", "violations")
}

// fault says what is being done to whom. Some faults name them already.
func fault(p drill.Progress) string {
	who := strings.Join(p.Struck, ", ")
	if p.Fault == "" || who == "" || strings.Contains(p.Fault, who) {
		return p.Fault
	}
	return who + ": " + p.Fault
}
