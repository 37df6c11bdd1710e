package drills

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestObserver drills a cluster of three voters and an observer: a majority is one of the voters. As long as there is a member that has not
// started, nobody knows what a majority will be.
func TestObserver(t *testing.T) {
	c := drillable(t)
	observer := c.Add("--join="+c.Nodes[0].ClientURL(), "--observer=true")
	observer.Start()
	observer.AwaitReady()
	dir := reportDir(t)
	got := quorumctl(t, "drill", "minority-down", "--rounds", "2", "--duration", "7s", "--endpoints", strings.Join(c.Endpoints(), ","),
		"--drills-token", token, "--report", dir)
	if got.code > 1 {
		t.Fatalf("exit code %d\n%s%s", got.code, got.stderr, got.stdout)
	}
	r := readReport(t, dir)
	if r.Verdict != report.Passed && r.Verdict != report.Missed || len(r.Rounds) != 2 || len(r.Cluster.Members) != 4 {
		t.Errorf("%s, %d rounds on %d members: %s", r.Verdict, len(r.Rounds), len(r.Cluster.Members), r.Summary)
	}
	for _, f := range r.Timeline.Faults {
		if len(f.Members) != 1 || slices.Contains(f.Members, observer.Name) {
			t.Errorf("%q were struck, want one voter of three", f.Members)
		}
	}

	url := fmt.Sprintf("http://127.0.0.1:%d", cluster.ReservePort(t))
	if r := cluster.Run(t, cluster.Quorumctl(t), []string{"--endpoints", c.Nodes[0].ClientURL(), "member", "add", "n5", "--peer-urls=" + url},
		10*time.Second); r.Code != 0 {
		t.Fatalf("member add: %s", r.Stderr)
	}
	refused(t, c.Endpoints(), []string{"has not been started yet"}, "split-brain", "--drills-token", token)
}
