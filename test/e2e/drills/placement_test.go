package drills

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// drillRunning starts a cluster with additional flags, and runs a drill on it.
func drillRunning(t *testing.T, flags []string, args ...string) (*cluster.Cluster, *report.Report) {
	t.Helper()
	c := cluster.Start(t, cluster.Config{
		Program: cluster.QuorumKV(t), InMemory: true, Flags: append([]string{"--enable-drills", "--drills-token=" + token}, flags...),
	})
	c.AwaitHealthy()
	dir := reportDir(t)
	got := quorumctl(t, slices.Concat([]string{"drill"}, args,
		[]string{"--endpoints", strings.Join(c.Endpoints(), ","), "--drills-token", token, "--report", dir})...)
	t.Logf("%s%s", got.stderr, got.stdout)
	return c, readReport(t, dir)
}

// If even one term of the drill counted as a loss, the candidate would have the second waiting period instead of the first.
func TestFailoverDrillDoesNotDelayPlacement(t *testing.T) {
	t.Parallel()
	const secondWaitingPeriod = 30 * time.Second
	c, r := drillRunning(t, nil, "failover", "--rounds", "3", "--duration", "1s", "--clients", "3")
	if !Acceptable(r) {
		t.Fatal(r.Summary)
	}
	losses := map[string]int{}
	for _, round := range r.Rounds {
		losses[round.Leader]++
	}
	leader, followers := c.Leader(), c.Followers()
	slices.SortFunc(followers, func(a, b int) int { return losses[c.Nodes[a].Name] - losses[c.Nodes[b].Name] })
	cut, candidate := followers[0], followers[1]
	t.Logf("lost terms: %v", losses)

	rules := fault.Rules{Links: []fault.Link{{Peer: c.MemberIDs()[leader], In: true, Out: true, Drop: 1}}}
	testkit.Must(t, admin.SetFaults(t.Context(), c.Client(cut).ActiveConnection(), token, rules, fault.MaxTTL))
	start := time.Now()
	await(t, c.Nodes[candidate].Name+" leads, because only it reaches all voters", secondWaitingPeriod, func() bool { return c.Leader() == candidate })
	timelimit.Check(t, "noticing the broken link and the first waiting period", time.Since(start), 15*time.Second)
}

func TestDiskFullReportsItsEffect(t *testing.T) {
	t.Parallel()
	for flag, note := range map[string]string{
		"--auto-leader-placement=true":  "as the leader, and no write was rejected",
		"--auto-leader-placement=false": "writes were rejected",
	} {
		t.Run(flag, func(t *testing.T) {
			_, r := drillRunning(t, []string{flag}, "disk-full", "--duration", "6s")
			if !Acceptable(r) || !strings.Contains(strings.Join(r.Notes, "\n"), note) {
				t.Errorf("%s with the notes %q, want %q", r.Verdict, r.Notes, note)
			}
		})
	}
}

// Without a ballast, a member notices a full disk only when its preallocated WAL segment ends.
func TestDiskFullWithoutEffectDoesNotPass(t *testing.T) {
	t.Parallel()
	_, r := drillRunning(t, []string{"--disk-ballast-bytes=-1"}, "disk-full", "--duration", "1s", "--clients", "3")
	if Acceptable(r) || !strings.Contains(strings.Join(r.Notes, "\n"), "the full disk to cause") {
		t.Errorf("%s with the notes %q", r.Verdict, r.Notes)
	}
}
