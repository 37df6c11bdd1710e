package report

import (
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
)

// Figures are the numbers of a drill that matter to whoever reads no further.
type Figures struct {
	Faults     int  `json:"faults"`
	WritesLost int  `json:"writes_lost"`                  // of those that were acknowledged
	NotChecked bool `json:"writes_not_checked,omitempty"` // WritesLost is unknown
	// LostPeriod is the time between the acknowledgements of the first and the last lost write.
	LostPeriod time.Duration `json:"lost_period,omitempty"`
	// LongestPause is the longest time without an acknowledged write, where the cluster must go on.
	LongestPause time.Duration `json:"longest_pause"`
	// Recovery is the longest time from the end of a fault until all members served; -1 if that was not seen, as when the drill
	// ended at a broken promise.
	Recovery time.Duration `json:"recovery"`
}

// Figure is one of them as people read it.
type Figure struct{ Name, Value string }

// List is empty when no fault occurred and nothing was lost.
func (f Figures) List() []Figure {
	if f.Faults == 0 && f.WritesLost == 0 {
		return nil
	}
	lost, recovery := display.Whole(f.WritesLost), "not observed"
	if f.NotChecked {
		lost = "not checked"
	}
	if f.Recovery >= 0 {
		recovery = display.Duration(f.Recovery)
	}
	return []Figure{
		{"faults", display.Whole(f.Faults)}, {"writes lost", lost}, {"longest pause", display.Duration(f.LongestPause)},
		{"time to recover", recovery},
	}
}

func (t *text) figures(f Figures) {
	line := ""
	for _, figure := range f.List() {
		line += fmt.Sprintf("  %s: %s", figure.Name, figure.Value)
	}
	if line != "" {
		t.line("%s", line[2:])
	}
}
