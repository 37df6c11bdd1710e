package top

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/internal/zones"
)

// zonedStatus returns healthy members n1, n2 and so on, of which n1 leads.
func zonedStatus(layout string) uiapi.ClusterStatus {
	s := uiapi.ClusterStatus{Leader: &uiapi.Leader{Name: "n1"}, Zones: []zones.Zone{{Name: "a"}}}
	for i, zone := range strings.Split(layout, ",") {
		s.Members = append(s.Members, uiapi.Member{
			ID: fmt.Sprint("f", i+1), Name: fmt.Sprint("n", i+1), Zone: zone, Leads: i == 0, Votes: true, Answers: true, Ready: true, KeepsUp: true,
		})
	}
	for _, from := range s.Members {
		for _, to := range s.Members {
			if from.ID != to.ID {
				s.Links = append(s.Links, uiapi.Link{From: from.ID, To: to.ID, State: uiapi.LinkUp})
			}
		}
	}
	return s
}

func resultOf(s uiapi.ClusterStatus) judge.Result {
	return judge.Result{Report: &diagrpc.Report{Status: s}}
}

func TestCanStopAZone(t *testing.T) {
	for _, tc := range []struct {
		layout, name, want string
		allowed            bool
	}{
		{"a,a,b,b,c", "a", "Zone a can be stopped", true},
		{"a,a,b", "a", "Zone a cannot be stopped: a quorum needs 2 of 3 voters, and 1 would remain.", false},
		{"a,b,", "a", "a voter without a zone counts as being in this one", false},
		{"a,b,c", "n2", "n2 can be stopped", true},
		{"a,b,c", "east", "matches no member and no zone", false},
		{"a,b,", "zone=", "matches no member and no zone", false},
		{"n1,n2,n3", "n1", "n1 can be stopped", true},
		{"n1,n1,b", "n1", "names both a member and a zone", false},
		{"n1,n1,b", "f1", "n1 can be stopped", true},
		{"n1,n1,b", "zone=n1", "Zone n1 cannot be stopped", false},
	} {
		var out strings.Builder
		printer, err := output.NewReport(output.Config{Format: "simple", Out: &out})
		testkit.Must(t, err)
		err = printCanStop(printer, func(bool) (judge.Result, error) { return resultOf(zonedStatus(tc.layout)), nil }, tc.name)
		if got := fmt.Sprint(out.String(), err); (err == nil) != tc.allowed || !strings.Contains(got, tc.want) {
			t.Errorf("zones %s, --can-stop %s: got %q, want %q and allowed=%t", tc.layout, tc.name, got, tc.want, tc.allowed)
		}
	}
}

// A member validates its own zone, but shows whatever its peers report.
func TestZoneColumn(t *testing.T) {
	without, with := zonedStatus(",,"), zonedStatus("a,\x1b[2J,")
	if text := shortStatus(&without, statusWidth).String(); strings.Contains(text, "ZONE") || strings.Contains(text, "PRIORITY") {
		t.Errorf("without zones:\n%s", text)
	}
	if text := shortStatus(&with, statusWidth).String(); !strings.Contains(text, "ZONE") || strings.Contains(text, "PRIORITY") || strings.Contains(text, "\x1b") {
		t.Errorf("with zones:\n%q", text)
	}
}

func TestCanStopWaitsForASlowLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		result, err := checkStop(func(quick bool) (judge.Result, error) {
			time.Sleep(2 * recheckPeriod)
			s := zonedStatus(",,")
			s.Members[0].Answers = !quick
			return resultOf(s), nil
		}, "n2")
		if err != nil || !result.CanStop {
			t.Errorf("%+v, %v", result, err)
		}
	})
}
