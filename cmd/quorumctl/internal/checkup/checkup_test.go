package checkup

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/tolerance"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// view is the report of self about the members a, b, c and so on. Each has one letter in states: L leads, F follows and keeps up, B is
// behind, X is unreachable, and O is a learner.
func view(cluster, self, states string) response {
	s := uiapi.ClusterStatus{Cluster: cluster, Self: self}
	for i, state := range states {
		name := string(rune('a' + i))
		s.Members = append(s.Members, uiapi.Member{
			ID: name, Name: name, Leads: state == 'L', Votes: state != 'O', Answers: state != 'X', KeepsUp: state != 'X' && state != 'B',
		})
		if state == 'L' {
			s.Leader = &uiapi.Leader{Name: name}
		}
	}
	return response{endpoint: self, report: &diagrpc.Report{Status: s}}
}

func TestMerge(t *testing.T) {
	for _, reversed := range []bool{false, true} {
		for name, c := range map[string]struct {
			reports []response
			want    string // the reporting member, and the rules
		}{
			"healthy":          {[]response{view("1", "a", "FLF"), view("1", "b", "FLF")}, "b"},
			"isolated member":  {[]response{view("1", "a", "BXX"), view("1", "c", "XLF")}, "c partition"},
			"broken link":      {[]response{view("1", "a", "LFX"), view("1", "b", "LFB"), view("1", "c", "XFB")}, "b partition partition"},
			"separate cluster": {[]response{view("2", "a", "L"), view("1", "c", "XLF")}, "c split-cluster"},
		} {
			if reversed {
				slices.Reverse(c.reports)
			}
			r := merge(c.reports)
			got := []string{r.Status.Self}
			for _, f := range r.Findings {
				got = append(got, f.Rule)
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		}
	}
}

// The leader's report of an older release does not show that one follower cannot dial the other.
func TestLinksOfOlderReleases(t *testing.T) {
	for states, want := range map[string]tolerance.Answer{"LFF": tolerance.Yes, "LFX": tolerance.No} {
		r := merge([]response{view("1", "a", "LFF"), view("1", "b", states), view("1", "c", "LFF")})
		if got := tolerance.CanStop(r, "a"); got.Answer != want || tolerance.CanStop(r, "b").Answer != tolerance.Yes {
			t.Errorf("b sees %s: %v, with the links %v", states, got, r.Status.Links)
		}
	}
}
