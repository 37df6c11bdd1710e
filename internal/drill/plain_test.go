package drill

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

func TestPlain(t *testing.T) {
	faults := []history.Fault{
		{At: 1 * time.Second, Until: 2 * time.Second, Members: []string{"n2"}, What: "cut off from the majority"},
		{At: 5 * time.Second, Members: []string{"n2", "n3"}, What: "disk full"},
	}
	for _, tc := range []struct {
		promise, member string
		begin           time.Duration
		want            string
	}{
		{check.NoStaleRead, "n2", 1500 * time.Millisecond, "While cut off from the majority, n2 returned a stale value of k21."},
		{check.NoStaleRead, "n1", 1500 * time.Millisecond, "n1 returned a stale value of k21."},
		{check.NoStaleRead, "n2", 3 * time.Second, "n2 returned a stale value of k21."},
		{check.NoLostWrite, "n3", 9 * time.Second, "During a fault (disk full), n3 acknowledged a write of k21 that was lost."},
		{check.OneLeader, "", 0, "Two members were leader in the same term."},
	} {
		v := history.Violation{Promise: tc.promise}
		if tc.member != "" {
			v.Ops = []history.Op{{Member: tc.member, Key: "quorumkv-drill/7f3a/k21", Begin: tc.begin, End: tc.begin + time.Millisecond}}
		}
		if got := plain(&v, faults); got != tc.want {
			t.Errorf("%s on %s at %v: %q, want %q", tc.promise, tc.member, tc.begin, got, tc.want)
		}
	}
	old := history.Violation{Promise: check.Linearizable, Ops: []history.Op{
		{Member: "n1", Kind: history.Get, Key: "p/k05", Begin: 10, End: 11, Revision: 601}, {Member: "n2", Begin: 1, End: 9, Revision: 610},
	}}
	if got := plain(&old, nil); got != "n1 returned stale data for k05." {
		t.Errorf("a read from the past: %q", got)
	}
	for _, c := range check.All(&history.History{}).Checks { // every promise has words, with and without a request
		for _, ops := range [][]history.Op{nil, {{Member: "n1", Key: "k"}}} {
			if got := plain(&history.Violation{Promise: c.Promise, Ops: ops}, nil); !strings.HasSuffix(got, ".") || len(got) < 20 {
				t.Errorf("%s: %q", c.Promise, got)
			}
		}
	}
}

func TestFigures(t *testing.T) {
	m := &measured{h: seconds(), run: &run{rounds: []struck{{over: 2 * time.Second, well: 3 * time.Second}, {over: 8 * time.Second, well: 12 * time.Second}}}}
	r := &report.Report{
		Rounds: []report.Round{{Gap: 2 * time.Second}, {Gap: time.Second}},
		Checks: []report.Check{{Promise: check.NoStaleRead, Violations: 7}, {Promise: check.NoLostWrite, Violations: 3}},
	}
	want := report.Figures{Faults: 2, WritesLost: 3, LongestPause: 2 * time.Second, Recovery: 4 * time.Second}
	if got := m.figures(r); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	m.rounds[0].well = 0
	if got := m.figures(r); got.Recovery != -1 {
		t.Errorf("a member that never came back: %+v", got)
	}
}
