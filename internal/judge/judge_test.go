package judge

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/tolerance"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// view is the witness of self, one of the members a, b, c and so on, whose names are also their IDs and addresses. Each has one letter in
// states: L leads, F follows and keeps up, B is behind, and X is unreachable.
func view(cluster uint64, self, states string) Witness {
	r := &diagrpc.Report{Status: uiapi.ClusterStatus{Cluster: fmt.Sprint(cluster), Self: self}}
	s := &r.Status
	status := &pb.StatusResponse{Header: &pb.ResponseHeader{ClusterId: cluster, MemberId: uint64(self[0]-'a') + 0xa}}
	for i, state := range states {
		name := string(rune('a' + i))
		s.Members = append(s.Members, uiapi.Member{
			ID: name, Name: name, Address: "http://" + name, Leads: state == 'L', Votes: true, Answers: state != 'X', KeepsUp: state != 'X' && state != 'B',
		})
		for j, peer := range states {
			l := uiapi.Link{From: name, To: string(rune('a' + j)), State: uiapi.LinkUp}
			if state == 'X' {
				l.State = uiapi.LinkUnknown
			} else if peer == 'X' {
				l.State = uiapi.LinkDown
			}
			if i != j {
				s.Links = append(s.Links, l)
			}
		}
		if state == 'L' {
			s.Leader, status.Leader = &uiapi.Leader{Name: name}, uint64(i)+0xa
		}
	}
	s.State, s.Headline = uiapi.Well, "Healthy"
	switch down := strings.Count(states, "X"); {
	case down > len(states)/2:
		s.State, s.Headline, r.Findings = uiapi.Down, "Quorum lost", []diagrpc.Finding{{Rule: "quorum-lost"}}
	case s.Leader == nil:
		s.State, s.Headline, r.Findings = uiapi.Down, "No leader", []diagrpc.Finding{{Rule: "no-leader"}}
	case down > 0:
		s.State, s.Headline, r.Findings = uiapi.Attention, "Member down", []diagrpc.Finding{{Rule: "member-down"}}
	}
	return Witness{Endpoint: self, Status: status, Report: r, Started: 1}
}

// confirmed adds a second observation that equals the first.
func confirmed(w Witness) Witness {
	w.Again = &Witness{Status: w.Status, Read: &Read{}, Started: w.Started}
	return w
}

func discovered(w Witness) Witness {
	w.Discovered = w.Endpoint
	return w
}

func refused(endpoint string) Witness {
	return Witness{Endpoint: endpoint, DialError: "connection refused"}
}

func TestVerdicts(t *testing.T) {
	deposed := confirmed(view(1, "a", "LFF"))
	deposed.Again.Read.Err = context.DeadlineExceeded
	twin := view(1, "a", "L")
	twin.Endpoint, twin.Started = "twin", 2
	restarted := confirmed(view(1, "a", "L"))
	restarted.Again.Started = twin.Started
	slowPeers := view(1, "b", "XBX")
	slowPeers.Status.Leader = 0xc
	rebuilding := view(1, "a", "BFF")
	rebuilding.Report.Findings = []diagrpc.Finding{{Rule: "corruption", Member: "a"}}

	const split = "The endpoints belong to separate clusters"
	for name, tc := range map[string]struct {
		witnesses []Witness
		want      string // the reporting member, the headline, and the rules
	}{
		"healthy":         {[]Witness{view(1, "a", "FLF"), view(1, "b", "FLF")}, "b: Healthy:"},
		"isolated member": {[]Witness{view(1, "a", "BXX"), discovered(view(1, "c", "XLF"))}, "c: Member down: member-down partition"},

		"minority alone":       {[]Witness{view(1, "a", "BXX"), discovered(refused("b"))}, "a: a reaches no quorum: b and c are unreachable: quorum-lost"},
		"majority without one": {[]Witness{view(1, "a", "BXX"), view(1, "b", "XBX")}, "a: Quorum lost: quorum-lost partition"},
		"slow peers":           {[]Witness{view(1, "a", "BXX"), slowPeers}, "a: a reaches no quorum: b and c are unreachable: quorum-lost partition"},
		"one without a leader": {[]Witness{view(1, "a", "BBB")}, "a: a knows no leader: no-leader"},
		"two without a leader": {[]Witness{view(1, "a", "BBB"), view(1, "b", "BBB")}, "a: No leader: no-leader"},
		"rebuilding":           {[]Witness{rebuilding}, "a: a is rebuilding its data: corruption"},

		"other cluster ID":       {[]Witness{view(2, "a", "L"), view(1, "c", "XLF")}, "c: " + split + ": split-cluster"},
		"discovered larger side": {[]Witness{view(2, "a", "L"), discovered(view(1, "c", "XLF"))}, "a: " + split + ": split-cluster"},
		"two leaders":            {[]Witness{confirmed(view(1, "a", "L")), confirmed(view(1, "c", "XLF"))}, "c: " + split + ": split-cluster"},
		"election":               {[]Witness{deposed, confirmed(view(1, "b", "FLF"))}, "a: Healthy:"},
		"twins":                  {[]Witness{confirmed(view(1, "a", "L")), confirmed(twin)}, "a: " + split + ": split-cluster"},
		"restart":                {[]Witness{restarted, confirmed(twin)}, "a: Healthy:"},
		"rest without a quorum":  {[]Witness{view(1, "a", "L"), view(1, "b", "XBX")}, "a: " + split + ": split-cluster"},

		"blocked client port":      {[]Witness{view(1, "a", "LFF"), refused("b")}, "a: The cluster needs attention: endpoint-down"},
		"endpoint of a dead one":   {[]Witness{view(1, "a", "LXF"), refused("b")}, "a: Member down: member-down"},
		"proxy of a dead one":      {[]Witness{view(1, "a", "LXF"), refused("proxy")}, "a: Member down: member-down"},
		"dead and blocked":         {[]Witness{view(1, "a", "LXF"), refused("b"), refused("proxy")}, "a: Member down: member-down endpoint-down"},
		"unreachable from outside": {[]Witness{view(1, "a", "LFF"), discovered(refused("b"))}, "a: Healthy:"},
	} {
		for range 2 {
			slices.Reverse(tc.witnesses)
			r := Judge(tc.witnesses).Report
			got := r.Status.Self + ": " + r.Status.Headline + ":"
			for _, f := range r.Findings {
				got += " " + f.Rule
			}
			if got != tc.want {
				t.Errorf("%s: got %q, want %q", name, got, tc.want)
			}
			if again := Judge(tc.witnesses).Report; !reflect.DeepEqual(r, again) {
				t.Errorf("%s: a second judgment differs: %+v", name, again)
			}
		}
	}
}

func TestUnreachableMemberAddsItsOwnLinks(t *testing.T) {
	links := Judge([]Witness{view(1, "a", "LFX"), view(1, "c", "XFB")}).Report.Status.Links
	if toA, toB := links.Find("c", "a").State, links.Find("c", "b").State; toA != uiapi.LinkDown || toB != uiapi.LinkUp {
		t.Errorf("the links from c are %s to a, and %s to b", toA, toB)
	}
}

func TestRefusalOfAnOldReleaseExplainsAPartition(t *testing.T) {
	upgraded := view(1, "c", "XXB")
	upgraded.Report.Findings = append(upgraded.Report.Findings, diagrpc.Finding{Rule: "old-release", Problem: "refuses a", Next: "Upgrade."})
	var got []string
	for _, f := range Judge([]Witness{view(1, "a", "LFX"), upgraded}).Report.Findings {
		got = append(got, f.Rule+": "+f.Next)
	}
	if want := []string{"old-release: Upgrade.", "member-down: Upgrade."}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRunningMemberNeedsNoStart(t *testing.T) {
	for other, wantStart := range map[string]bool{"a": false, "b": true} {
		leader := view(1, "c", "XFL")
		leader.Report.Findings[0].Next = "Start a"
		if next := Judge([]Witness{leader, view(1, other, "BXX")}).Report.Findings[0].Next; (next == "Start a") != wantStart {
			t.Errorf("with a response from %s, the advice is %q", other, next)
		}
	}
}

func TestCanStopKeepsTheLastEndpoint(t *testing.T) {
	for name, tc := range map[string]struct {
		witnesses []Witness
		want      tolerance.Answer
	}{
		"the only endpoint":  {[]Witness{view(1, "a", "LFF")}, tolerance.Yes},
		"another responds":   {[]Witness{view(1, "a", "LFF"), view(1, "b", "LFF"), refused("c")}, tolerance.Yes},
		"the last endpoint":  {[]Witness{view(1, "a", "LFF"), refused("b"), refused("c")}, tolerance.No},
		"a separate cluster": {[]Witness{confirmed(view(1, "a", "L")), confirmed(view(1, "c", "XLF"))}, tolerance.Unknown},
	} {
		if got := Judge(tc.witnesses).CanStop("a"); got.Answer != tc.want {
			t.Errorf("%s: got %+v, want %s", name, got, tc.want)
		}
	}
}
