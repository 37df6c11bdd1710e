package drills

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// The requested duration ends long before these members would start an election. Each member also has its own drill token.
func TestSplitBrainFollowsTheElectionTimeout(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), Flags: []string{
		"--enable-drills", "--election-timeout=4s", "--heartbeat-interval=200ms",
	}, NodeFlags: func(name string) []string { return []string{"--drills-token=token-of-" + name} }})
	c.AwaitHealthy()
	dir := reportDir(t)
	got := quorumctl(t, "drill", "split-brain", "--endpoints", strings.Join(c.Endpoints(), ","),
		"--drills-token", "token-of-n3 token-of-n1 token-of-n2", "--rounds", "1", "--duration", "1s", "--report", dir)
	r := readReport(t, dir)
	if !Acceptable(r) || r.Rounds[0].Next == r.Rounds[0].Leader {
		t.Errorf("the drill did not pass with a new leader: %+v\n%s%s", r.Rounds, got.stdout, got.stderr)
	}
	if !slices.ContainsFunc(r.Marks, func(m report.Mark) bool { return m.Bound == "<= 14.00 s" }) {
		t.Errorf("the threshold of the write gap is not 3.5 election timeouts: %+v", r.Marks)
	}
}
