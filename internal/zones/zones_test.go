package zones

import (
	"maps"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestNames(t *testing.T) {
	for _, name := range []string{"a", "1", "eu-west-1a", "Rack_7.b", strings.Repeat("z", 63)} {
		if err := CheckName(name); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"", "-a", "a.", "a b", "a\n", "a,b", "a=b", "zürich", "<b>", "\x1b[2J", strings.Repeat("z", 64), strings.Repeat("z", 1e6)} {
		if err := CheckName(name); err == nil || len(err.Error()) > 300 || strings.ContainsAny(err.Error(), "\n\x1b") {
			t.Errorf("%.70q: got %v, want a short error on one line", name, err)
		}
	}
}

func TestPriorities(t *testing.T) {
	for text, want := range map[string][3]int{ // for east, cloud and no zone
		"": {1, 1, 1}, "0": {0, 0, 0}, "100": {100, 100, 100}, "east=2": {2, 1, 1}, "east = 2, cloud=0": {2, 0, 1},
	} {
		p, err := ParsePriorities(text)
		if got := [3]int{p.Of("east"), p.Of("cloud"), p.Of("")}; err != nil || got != want {
			t.Errorf("%q: got %v (%v), want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"101", "-1", "1.5", "high", "east", "east=", "=2", "east=2,", "east=2,1", "1,2", "east:2", "east=2,east=2", "a b=1"} {
		if _, err := ParsePriorities(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestLayout(t *testing.T) {
	abc := []string{"a", "b", "c"}
	for want, l := range map[string]Layout{
		"each of the 3 members, but names 2":           {Zones: abc[:2]},
		`--zones: "" is not a zone name`:               {Zones: []string{"a", "", "c"}},
		"--leader-priority: \"a=x\" must be a number":  {Zones: abc, Priorities: "a=x"},
		"names the zone east, which is not in --zones": {Zones: abc, Priorities: "a=2,east=2"},
	} {
		if err := l.Check(3); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", l, err, want)
		}
	}
	l, shared := Layout{Zones: abc, Priorities: "a=2"}, map[string]string{"k": "v"}
	testkit.Must(t, l.Check(3))
	if got := l.Settings(1, shared); !maps.Equal(got, map[string]string{"k": "v", "zone": "b", "leader-priority": "a=2"}) || len(shared) != 1 {
		t.Errorf("got %v, and the shared settings are %v", got, shared)
	}
	if got := (Layout{}).Settings(0, shared); !maps.Equal(got, shared) { // an older server rejects the keys
		t.Errorf("without zones, got %v", got)
	}
}
