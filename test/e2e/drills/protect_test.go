package drills

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

var drillFlags = []string{"--enable-drills", "--drills-token=" + token}

// withPasswords starts a cluster with authentication. Its tokens have a shorter TTL than a fault lasts.
func withPasswords(t *testing.T) *cluster.Cluster {
	t.Helper()
	c := cluster.Start(t, cluster.Config{
		Program: cluster.QuorumKV(t), InMemory: true, User: "root", Password: "secret",
		Flags: append([]string{"--bcrypt-cost=4", "--auth-token-ttl=5"}, drillFlags...),
	})
	c.AwaitHealthy()
	for _, command := range []string{"user add root:secret", "user grant-role root root", "auth enable"} {
		if got := quorumctl(t, append(strings.Fields(command), "--endpoints", c.Endpoints()[0])...); got.code != 0 {
			t.Fatalf("quorumctl %s: exit code %d\n%s", command, got.code, got.stderr)
		}
	}
	return c
}

// startDrill starts a drill with a light load. wait returns its report.
func startDrill(t *testing.T, endpoints []string, args ...string) (d *cluster.Command, wait func() *report.Report) {
	dir := reportDir(t)
	d = cluster.Background(t, cluster.Quorumctl(t), slices.Concat([]string{"drill"}, args,
		[]string{"--clients=2", "--drills-token", token, "--report", dir, "--endpoints", strings.Join(endpoints, ",")}))
	return d, func() *report.Report {
		_, output := d.AwaitExit(limit)
		t.Log(output)
		return readReport(t, dir)
	}
}

// The new leader dies while the old leader's disk is stalled. The drill has to remove the stall while no login is possible.
func TestDrillAbortsWhenWritesStop(t *testing.T) {
	t.Parallel()
	c := withPasswords(t)
	stalled := c.Leader()
	d, wait := startDrill(t, c.Endpoints(), "disk-stall", "--user=root:secret")
	d.AwaitLine("WAL disk stalled", limit)
	next := -1
	await(t, "another member leads", limit, func() bool {
		next = slices.IndexFunc(c.Nodes, func(n *cluster.Node) bool {
			leads, _ := n.Metric("etcd_server_is_leader")
			return leads == 1 && n != c.Nodes[stalled]
		})
		return next >= 0
	})
	c.Nodes[next].Kill()

	r := wait()
	if r.Verdict != report.Missed || len(r.Rounds) != 1 || !strings.Contains(r.Summary, "aborted, because no member acknowledged a write") {
		t.Errorf("%s after %d rounds: %s", r.Verdict, len(r.Rounds), r.Summary)
	}
	output := strings.Join(d.Lines(), "\n")
	if _, end, _ := strings.Cut(output, "reading the history"); !strings.Contains(end, "ABORTED: no member acknowledged") ||
		strings.Contains(end, "writes/s") {
		t.Errorf("want the reason in the headline, and no rates after the load has ended:\n%s", end)
	}
	if c := r.Checks[slices.IndexFunc(r.Checks, func(c report.Check) bool { return c.Promise == check.Watches })]; c.Result != report.Unknown {
		t.Errorf("the watcher of the dead member lacks events, which leaves the guarantee unchecked: %+v", c)
	}
	if _, ok := c.Nodes[stalled].AwaitLog("fault injection ended", testkit.Timeout); !ok {
		t.Error("the fault was not removed")
	}
	if notes := strings.Join(r.Notes, "\n"); strings.Contains(notes, "history") || strings.Contains(notes, "could not be removed") {
		t.Errorf("the two remaining members must suffice to check the history and to clean up:\n%s", notes)
	}
	timelimit.Check(t, "the outage", r.Figures.LongestPause, 8*time.Second)
}

// The fault lasts longer than its expiry, so it has to be renewed on isolated members.
func TestIntendedOutageRunsWithPasswords(t *testing.T) {
	t.Parallel()
	c := withPasswords(t)
	_, wait := startDrill(t, c.Endpoints(), "majority-down", "--user=root:secret")
	if r := wait(); !Acceptable(r) || r.Figures.LongestPause < 7*time.Second {
		t.Errorf("%s with a pause of %v: %s", r.Verdict, r.Figures.LongestPause, r.Summary)
	}
	for _, n := range c.Nodes {
		if rules, _ := n.Metric("quorumkv_drill_faults_total"); rules != 2 {
			t.Errorf("%s has counted %v rules, want one for each peer", n.Name, rules)
		}
	}
}

// No member can dial one follower. All members serve, but the cluster cannot do without either of the other two.
func TestDrillRefusesBrokenLink(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), Movable: true, Flags: drillFlags})
	c.AwaitHealthy()
	followers := c.Followers()
	from, to := c.Nodes[followers[0]], c.Nodes[followers[1]]
	testkit.Must(t, os.Remove(filepath.Join(filepath.Dir(to.Dir), to.PeerAddr))) // the leader keeps its connections to this socket
	from.Stop()
	from.Restart()
	c.AwaitHealthy()

	got := quorumctl(t, "drill", "failover", "--drills-token", token, "--report", reportDir(t), "--endpoints", strings.Join(c.Endpoints(), ","))
	t.Log(got.stderr, got.stdout)
	refuses := func(n *cluster.Node) bool { return strings.Contains(got.stderr, "may not tolerate a fault on "+n.Name) }
	if refused := refuses(c.Nodes[c.Leader()]) || refuses(from); got.code != 2 || !refused {
		t.Errorf("exit code %d, want 2 and a refusal of the leader or %s", got.code, from.Name)
	}
}

// A member dies between two rounds.
func TestDrillChecksToleranceBeforeEachRound(t *testing.T) {
	t.Parallel()
	c := drillable(t)
	d, wait := startDrill(t, c.Endpoints(), "failover", "--rounds=2")
	d.AwaitLine("all members recovered", limit)
	d.Signal(unix.SIGSTOP)
	victim := c.Nodes[c.Followers()[0]]
	victim.Kill()
	d.Signal(unix.SIGCONT)
	d.AwaitLine("aborting the drill", limit)
	victim.Start()
	if r := wait(); r.Verdict != report.Missed || len(r.Rounds) != 1 || !strings.Contains(r.Summary, "may not tolerate a fault") {
		t.Errorf("%s after %d rounds: %s", r.Verdict, len(r.Rounds), r.Summary)
	}
}
