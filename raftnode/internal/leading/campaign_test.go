package leading

import (
	"testing"
	"time"
)

const s = time.Second

func TestAbstains(t *testing.T) {
	for name, tc := range map[string]struct {
		c    Campaign
		want bool
	}{
		"idle":                         {Campaign{}, false},
		"short write":                  {Campaign{WALAge: s / 20}, false},
		"long write":                   {Campaign{WALAge: s / 10}, true},
		"slow candidate":               {Campaign{Candidate: true, LastWrite: 2 * s, SinceLastWrite: s}, true},
		"slow candidate, later":        {Campaign{Candidate: true, LastWrite: 2 * s, SinceLastWrite: 2 * s}, false},
		"candidate after a long hang":  {Campaign{Candidate: true, LastWrite: 60 * s, SinceLastWrite: 4 * s}, false},
		"slow follower":                {Campaign{LastWrite: 2 * s, SinceLastWrite: s}, false},
		"candidate after a late vote":  {Campaign{Candidate: true, LateVote: true, TermAge: 3 * s}, true},
		"late vote, long campaign":     {Campaign{Candidate: true, LateVote: true, TermAge: 4 * s}, false},
		"follower after a late vote":   {Campaign{LateVote: true}, false},
		"just after a resignation":     {Campaign{Resigned: true, SinceResignation: 2 * s}, true},
		"long after a resignation":     {Campaign{Resigned: true, SinceResignation: 3 * s}, false},
		"just started, never resigned": {Campaign{SinceResignation: s}, false},
	} {
		tc.c.Election, tc.c.Tick = s, s/10
		if got := tc.c.Abstains(); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
