package top

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

var twoDrills = uiapi.Capabilities{Scenarios: []uiapi.Scenario{
	{Name: "failover", Title: "Failover", Rounds: 20},
	{Name: "split-brain", Title: "Split brain", Does: hostile, Rounds: 3, First: 5000, Each: 10_000},
}}

func (u *user) hearsOf(d object) {
	n := u.s.news
	if err := n.take("drill", marshal(u.t, d)); err != nil {
		u.t.Fatal(err)
	}
	u.s.hear(u.m, n)
}

func TestDrillNeedsTokenAndConsent(t *testing.T) {
	var asked []string
	asUser(t, options{view: ofDrills, token: "old"}, twoDrills, func(_ context.Context, path string, request []byte) any {
		asked = append(asked, path+" "+string(request))
		if strings.Contains(string(request), "old") {
			return denied
		}
		return object{}
	}, func(u *user) {
		u.press(keyDown, keyEnter).sees("Split brain: inject faults into the cluster at n1:2379?", tamed, "about 35s")
		u.press(keyEnter, keyEnter).sees("was not started")
		u.press(keyEnter, keyEnter, "yes", keyEscape).sees("> Split brain")
		u.press(keyEnter, "101", keyEnter).sees("from 1 to 100")
		u.press("2", keyEnter).sees("about 25s")
		u.press("yes", keyEnter).sees("was not started: permission denied")
		u.press(keyEnter, keyEnter, "q1new").sees("*****_", "!q1new")
		u.press(keyEnter, "yes", keyEnter).look()
		want := []string{`drill {"rounds":2,"scenario":"split-brain","token":"old"}`, `drill {"rounds":3,"scenario":"split-brain","token":"q1new"}`}
		if !slices.Equal(asked, want) {
			t.Errorf("the member was asked %q", asked)
		}
	})
}

func TestDrillOfSomebodyElse(t *testing.T) {
	t.Chdir(t.TempDir())
	ended := false
	asUser(t, options{view: ofDrills}, twoDrills, func(_ context.Context, path string, _ []byte) any {
		ended = ended || path == "drill/end"
		return json.RawMessage(`"<html>"`)
	}, func(u *user) {
		running := object{"title": "Failover", "fault": "n2: cut off", "elapsed": 9000, "expected": 8000, "news": []object{{"text": hostile}}}
		u.hearsOf(running)
		u.sees("Failover is running", "n2: cut off", "none so far", tamed)
		u.press(keyLeft).hearsOf(running)
		u.press(keyEnter).sees("> Failover", "Stop it first")
		if u.press("ve").look(); !ended {
			t.Error("the drill goes on")
		}
		u.hearsOf(object{"title": "Failover", "over": true, "verdict": "missed", "marks": []object{{"name": "gap", "value": "3 s", "bound": "<= 2 s"}}})
		u.sees("Failover did not pass", "MISSED gap: 3 s (at most 2 s)")
		u.hearsOf(object{"title": "Failover", "over": true, "verdict": "missed", "summary": "n1 did not serve requests.", "lostUnknown": true})
		u.sees("Failover did not pass", "n1 did not serve requests.", "not checked", "!threshold")
		u.press("s").sees("The report is in drill-")
		names, _ := filepath.Glob("drill-*.html")
		if report, err := os.ReadFile(strings.Join(names, "")); string(report) != "<html>" {
			t.Errorf("the report is %q: %v", report, err)
		}
	})
}

func TestNoDrills(t *testing.T) {
	asUser(t, options{view: ofDrills}, uiapi.Capabilities{}, nil, func(u *user) {
		u.press(keyEnter, "e", "v").sees("--enable-drills", "!Enter")
	})
}
