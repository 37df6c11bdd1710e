package failover

import (
	"strings"
	"testing"
	"time"
)

// A character is one election timeout. In the result, H means that handshakes are held.
func TestWhenHandshakesAreHeld(t *testing.T) {
	facts := map[rune]Facts{
		'w': {},                                                // replays its WAL
		'f': {Replayed: true, HasLeader: true, Follows: true},  // follows a leader
		'q': {Replayed: true, Impaired: true, Redirects: true}, // reaches a quorum, which does not reach it
		'i': {Replayed: true, Impaired: true, Redirects: true, Isolated: true},
		'n': {Replayed: true, Impaired: true},  // sees that no member has a leader
		'l': {Replayed: true, HasLeader: true}, // leads, and cannot commit
		'R': servingFacts(true),
		'I': {Replayed: true, CaughtUp: true, HasData: true, Impaired: true, Redirects: true, Isolated: true},
		'D': {Replayed: true, CaughtUp: true, HasLeader: true, Follows: true}, // has lost its data
	}
	for history, want := range map[string]string{
		"wwwwwwR":    "HHHHHH.",
		"wffffffR":   "HHHHHHH.",
		"wqqqqqq":    "HHHHHHH",
		"wwwwiiiii":  "HHHHHHH..",
		"wnnnnn":     "HHHH..",
		"wlllll":     "HHHH..",
		"iiifiiiii":  "HHHHHHH..",
		"iiiiifffR":  "HHH..HHH.",
		"fRIIIIIRDD": "H.........",
	} {
		m := NewMachine(1)
		var got strings.Builder
		for i, c := range history {
			var condition Condition
			m, condition = m.Next(time.Duration(i), facts[c])
			action, _ := condition.Decide(Call{Kind: Handshake})
			got.WriteString(map[Action]string{Wait: "H", Serve: "."}[action])
		}
		if got.String() != want {
			t.Errorf("\nfacts %s\ngot   %s\nwant  %s", history, got.String(), want)
		}
	}
}

// A character is one election timeout. In the result, E means that the watches that require a leader end.
func TestWhenWatchesEndForMissedEvents(t *testing.T) {
	stuck := servingFacts(true)
	stuck.Impaired, stuck.Redirects, stuck.MissesEvents = true, true, true
	isolated := servingFacts(false)
	isolated.Impaired, isolated.Redirects, isolated.Isolated = true, true, true
	facts := map[rune]Facts{'R': servingFacts(true), 's': stuck, 'i': isolated}
	for history, want := range map[string]string{
		"RsssR":       "..EE.",
		"RiiiiissR":   "....EE...",
		"Riiiiisssss": "....EE...EE",
	} {
		m := NewMachine(1)
		var got strings.Builder
		for i, c := range history {
			var condition Condition
			m, condition = m.Next(time.Duration(i), facts[c])
			got.WriteString(map[bool]string{true: "E", false: "."}[condition.Ends(Call{Kind: Watch, RequiresLeader: true}) != nil])
		}
		if got.String() != want {
			t.Errorf("\nfacts %s\ngot   %s\nwant  %s", history, got.String(), want)
		}
	}
}
