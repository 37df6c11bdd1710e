package endurance

import (
	"reflect"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestSeedDeterminesPlan(t *testing.T) {
	plan := drawPlan(1, time.Hour, withPatroni)
	if !reflect.DeepEqual(plan, drawPlan(1, time.Hour, withPatroni)) || reflect.DeepEqual(plan, drawPlan(2, time.Hour, withPatroni)) {
		t.Error("want the same plan for the same seed only")
	}
}

func TestDrawnPlans(t *testing.T) {
	const length = 2 * time.Hour
	for seed := range testkit.Seeds(t, 100) {
		m := []mode{withPatroni, withAuth}[seed%2]
		seen, longFaults, overlaps, previous := map[kind]bool{switchover: m == withAuth}, 0, 0, event{}
		for _, e := range drawPlan(seed, length, m) {
			// The parser also rejects a restart of the observed member, and a switchover without Patroni.
			if parsed, err := parsePlan(e.String(), m); err != nil || parsed[0].String() != e.String() {
				t.Errorf("%v is parsed as %v: %v", e, parsed, err)
			}
			if idle := e.at - previous.at - previous.length; idle < 0 || idle > 2*time.Minute && e.kind != quiet {
				t.Errorf("%v begins %v after the end of %v", e, idle, previous)
			}
			if e.length >= longFault && e.at+e.length <= length/3 {
				longFaults++
			}
			seen[e.kind], overlaps, previous = true, overlaps+len(e.during), e
		}
		if longFaults != 1 || overlaps < 10 || previous.at != length {
			t.Errorf("the plan has %d long faults in its first third and %d overlaps, and ends at %v", longFaults, overlaps, previous.at)
		}
		for k := range kinds {
			if !seen[k] {
				t.Errorf("the plan lacks %s", k)
			}
		}
	}
}

func TestInvalidEventsAreRejected(t *testing.T) {
	for _, text := range []string{"flood", "crash", "crash kv1", "reload kv2", "reload,", "partition kv2 5s 5s", "quiet + switchover"} {
		if plan, err := parsePlan(text, withAuth); err == nil {
			t.Errorf("%q is accepted as %v", text, plan)
		}
	}
}

func TestEventsThatBreakQuorum(t *testing.T) {
	for text, want := range map[string]bool{
		"quiet + outage kv2":              true,
		"partition kv1 + crash kv2":       true,
		"partition kv2 + crash kv2":       false,
		"partition kv1 + crash other":     false,
		"partition kv1 + move-leader kv2": false,
		"full-backup + crash kv2":         false,
	} {
		plan, err := parsePlan(text, withAuth)
		testkit.Must(t, err)
		if got := plan[0].during[0].breaksQuorum(plan[0]); got != want {
			t.Errorf("%s breaks the quorum: got %v", text, got)
		}
	}
}
