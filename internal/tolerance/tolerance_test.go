package tolerance

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/internal/zones"
)

// report describes the members a, b, c and so on. Each has one letter in states: L leads, F follows and keeps up, B is behind, X has
// failed, and O is a learner. down lists the blocked directions, such as "bc".
func report(states, down string) *diagrpc.Report {
	r := &diagrpc.Report{ElectionTimeout: 1000}
	for i, state := range states {
		r.Status.Members = append(r.Status.Members, uiapi.Member{
			ID: name(i), Name: name(i), Leads: state == 'L', Votes: state != 'O', Answers: true, Ready: true,
			KeepsUp: state != 'X' && state != 'B', Failed: state == 'X',
		})
		for j := range states {
			l := uiapi.Link{From: name(i), To: name(j), State: uiapi.LinkUp}
			if strings.Contains(down, l.From+l.To) {
				l.State = uiapi.LinkDown
			}
			if i != j {
				r.Status.Links = append(r.Status.Links, l)
			}
		}
	}
	return r
}

func name(i int) string { return string(rune('a' + i)) }

func stoppable(r *diagrpc.Report) (names string) {
	for _, m := range r.Status.Members {
		if CanStop(r, m.ID).Answer == Yes {
			names += m.Name
		}
	}
	return names
}

func TestCanStop(t *testing.T) {
	for _, c := range []struct{ states, down, rule, want string }{
		{"LFF", "", "", "abc"}, {"LFB", "", "", "c"}, {"LFX", "", "", "c"}, {"LFXO", "", "", "cd"}, {"L", "", "", ""}, {"LF", "", "", ""},
		{"FFF", "", "", ""}, {"LFFFB", "", "", "abcde"}, {"LFFXB", "", "", "de"}, {"LFF", "", "split-cluster", ""},
		{"LFF", "", "membership-change", ""}, {"LFF", "bc", "partition", "bc"}, {"LFFO", "bd", "partition", "abcd"},
		{"LFFFF", "bc de", "partition", "abcde"},   // a ring remains
		{"LFFFF", "cd ce de", "partition", "bcde"}, // a star remains
	} {
		r := report(c.states, c.down)
		r.Findings = []diagrpc.Finding{{Rule: c.rule}}
		if got := stoppable(r); got != c.want {
			t.Errorf("%+v: %q can be stopped", c, got)
		}
	}
}

func TestReasons(t *testing.T) {
	full := report("LFX", "")
	full.Status.Members[2].Unfit = "is low on disk space"
	for want, r := range map[string]*diagrpc.Report{
		"1 would remain; c is low on disk space": full, "leader; c cannot connect to b": report("LFF", "cb"),
	} {
		if got := CanStop(r, "a"); got.Answer != No || !strings.HasSuffix(got.Reason, want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
}

func TestReportWithoutLinksApprovesNoStop(t *testing.T) {
	r := report("LFF", "")
	r.Status.Links = nil
	if got := stoppable(r); got != "" {
		t.Errorf("%q can be stopped", got)
	}
}

func TestMarginOfALargeCluster(t *testing.T) {
	if got := Margin(&report("L"+strings.Repeat("F", 40), "bc").Status); got != 19 {
		t.Errorf("margin %d, want 19", got)
	}
}

// permutations calls f with every order of p[k:].
func permutations(p []int, k int, f func()) {
	if k == len(p) {
		f()
	}
	for i := k; i < len(p); i++ {
		p[k], p[i] = p[i], p[k]
		permutations(p, k+1, f)
		p[k], p[i] = p[i], p[k]
	}
}

// reference plays Raft's vote for every order of the logs and every candidate, once with all doubts resolved for the better and once for
// the worse. stopped has one bit for each member.
func reference(s *uiapi.ClusterStatus, stopped uint) Answer {
	var won, lost bool
	for _, lucky := range []bool{false, true} {
		var arrives [5][5]bool
		for _, l := range s.Links {
			arrives[l.From[0]-'a'][l.To[0]-'a'] = l.State == uiapi.LinkUp || lucky && l.State == uiapi.LinkUnknown
		}
		runs := func(i int) bool {
			m := &s.Members[i]
			return stopped>>i&1 == 0 && m.Votes && (m.KeepsUp || lucky && !m.Failed)
		}
		logs := []int{0, 1, 2, 3, 4}[:len(s.Members)]
		permutations(logs, 0, func() {
			leader := false
			for c := range logs {
				balance := 0
				for v := range logs {
					if runs(v) && (v == c || arrives[c][v] && arrives[v][c]) && (s.Members[c].Leads || logs[c] >= logs[v]) {
						balance++
					} else if s.Members[v].Votes {
						balance--
					}
				}
				leader = leader || runs(c) && balance > 0
			}
			won, lost = won || leader, lost || !leader
		})
	}
	switch {
	case !lost:
		return Yes
	case !won:
		return No
	}
	return Unknown
}

// compare checks the answer and the margin for every set of stopped members.
func compare(t *testing.T, r *diagrpc.Report) {
	t.Helper()
	s := &r.Status
	var want []Answer
	for stopped := range uint(1) << len(s.Members) {
		want = append(want, reference(s, stopped))
	}
	for stopped := range want {
		var ids []string
		for i, m := range s.Members {
			if stopped>>i&1 == 1 {
				ids = append(ids, m.ID)
			}
		}
		margin := len(s.Members)
		for more := range want {
			if want[stopped|more] != Yes {
				margin = min(margin, bits.OnesCount(uint(more))-1)
			}
		}
		if got, gotMargin := CanStop(r, ids...), Margin(s, ids...); got.Answer != want[stopped] || max(gotMargin, -1) != margin {
			t.Fatalf("without %v: got %v and margin %d, want %s and %d\n%+v\n%v", ids, got, gotMargin, want[stopped], margin, s.Members, s.Links)
		}
	}
}

var linkStates = []uiapi.LinkState{uiapi.LinkDown, uiapi.LinkUnknown, uiapi.LinkUp}

func TestAllPatternsOfThreeMembers(t *testing.T) {
	for members := range 27 {
		r := report(fmt.Sprintf("%c%c%c", "FBX"[members%3], "FBX"[members/3%3], "FBX"[members/9]), "")
		r.Status.Members[1].Leads = true
		for pattern := range 729 {
			for i := range r.Status.Links {
				r.Status.Links[i].State, pattern = linkStates[pattern%3], pattern/3
			}
			compare(t, r)
		}
	}
}

func TestRandomPatternsOfFiveMembers(t *testing.T) {
	testkit.RunSeeds(t, 500, func(t *testing.T, rng *rand.Rand) {
		states := make([]byte, 4)
		for i := range states {
			states[i] = "FFFFFFFFFBXO"[rng.IntN(12)]
		}
		leader := rng.IntN(5)
		r := report(string(slices.Insert(states, leader, "FFFFBX"[rng.IntN(6)])), "")
		r.Status.Members[leader].Leads = true
		for range rng.IntN(8) {
			r.Status.Links[rng.IntN(20)].State = linkStates[rng.IntN(2)]
		}
		compare(t, r)
	})
}

// With working links, a zone's margin is a count of voters.
func TestPredictionMatchesQuorum(t *testing.T) {
	testkit.RunSeeds(t, 100, func(t *testing.T, rng *rand.Rand) {
		s := &report("L"+strings.Repeat("F", rng.IntN(7)), "").Status
		for i := range s.Members {
			m := &s.Members[i]
			m.Zone, m.Votes, m.KeepsUp = []string{"", "a", "b", "c"}[rng.IntN(4)], rng.IntN(3) > 0, rng.IntN(5) > 0
		}
		count := func(counts func(uiapi.Member) bool) int {
			return len(slices.DeleteFunc(slices.Clone(s.Members), func(m uiapi.Member) bool { return !counts(m) }))
		}
		var want []zones.Zone
		for _, zone := range []string{"a", "b", "c"} {
			if count(func(m uiapi.Member) bool { return m.Zone == zone }) > 0 {
				voters := count(func(m uiapi.Member) bool { return m.Zone == zone && m.Votes })
				left := count(func(m uiapi.Member) bool { return m.Zone != zone && m.Votes && m.KeepsUp })
				quorum := count(func(m uiapi.Member) bool { return m.Votes })/2 + 1
				want = append(want, zones.Zone{Name: zone, Voters: voters, Margin: left - quorum})
			}
		}
		if got := Zones(s); !slices.Equal(got, want) {
			t.Errorf("members %+v: got %+v, want %+v", s.Members, got, want)
		}
	})
}
