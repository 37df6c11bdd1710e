package drills

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// begin starts a drill on a running cluster and waits until its fault holds.
func begin(t *testing.T, c *cluster.Cluster, dir string) *cluster.Command {
	t.Helper()
	d := cluster.Background(t, cluster.Quorumctl(t), []string{"drill", "split-brain", "--drills-token", token, "--report", dir,
		"--endpoints", strings.Join(c.Endpoints(), ",")})
	d.AwaitLine("cut off from the majority", limit)
	testkit.Eventually(t, "rules hold", func() bool { return active(t, c) > 0 }) // the line comes first
	return d
}

// active is how many rules hold, by the metrics of all members.
func active(t *testing.T, c *cluster.Cluster) (sum float64) {
	t.Helper()
	for _, n := range c.Nodes {
		v, ok := n.Metric("quorumkv_drill_faults_active")
		if !ok {
			t.Fatalf("%s has no metric of a drill's faults", n.Name)
		}
		sum += v
	}
	return sum
}

// lastDeadline returns the time at which the last rule expires by itself.
func lastDeadline(t *testing.T, c *cluster.Cluster) (deadline time.Time) {
	t.Helper()
	for i := range c.Nodes {
		r := faults(t, c, i)
		if until := time.Unix(0, r.DeadlineUnixNs); r.DeadlineUnixNs != 0 && until.After(deadline) {
			deadline = until
		}
	}
	return deadline
}

// TestKilledDrill makes sure that a drill's faults end when it cannot end them itself: at their deadline, and the cluster
// heals.
func TestKilledDrill(t *testing.T) {
	t.Parallel()
	c := drillable(t)
	d := begin(t, c, reportDir(t))
	d.Signal(unix.SIGKILL)
	d.AwaitExit(limit)
	deadline := lastDeadline(t, c)
	left := time.Until(deadline)
	if left <= 0 || left > 5*time.Second {
		t.Fatalf("the rules of a drill that was killed hold for another %v", left)
	}
	for i, n := range c.Nodes {
		await(t, n.Name+" has no rules after their deadline", limit, func() bool {
			return faults(t, c, i).DeadlineUnixNs == 0
		})
	}
	timelimit.Check(t, "removing the rules after their deadline", time.Since(deadline), 5*time.Second)
	if n := active(t, c); n != 0 {
		t.Errorf("%v rules hold by the metrics", n)
	}
	c.Leader()
	c.AwaitHealthy()
	// Each expiry deletes a key, and AwaitEqual requires that nothing writes.
	await(t, "the leases of the drill expire", limit, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
		defer cancel()
		r, err := c.Client().Get(ctx, drill.Prefix, clientv3.WithPrefix())
		return err == nil && !slices.ContainsFunc(r.Kvs, func(kv *mvccpb.KeyValue) bool { return kv.Lease != 0 })
	})
	c.AwaitEqual()
}

// TestInterruptedDrill makes sure that a signal heals at once, long before the rules would end by themselves, and that the
// drill cleans up and reports what it has.
func TestInterruptedDrill(t *testing.T) {
	for _, signal := range []unix.Signal{unix.SIGINT, unix.SIGQUIT} {
		t.Run(signal.String(), func(t *testing.T) { testInterruptedDrill(t, signal) })
	}
}

// A temporary cluster's directory takes hundreds of MiB.
func TestHangupRemovesTemporaryCluster(t *testing.T) {
	t.Parallel()
	temporary := t.TempDir()
	d := cluster.Background(t, "env", []string{"--default-signal=HUP", "TMPDIR=" + temporary, cluster.Quorumctl(t), "drill", "failover", "--local", "3",
		"--server", cluster.QuorumKV(t).Path, "--report", reportDir(t)})
	d.AwaitLine("round 1", limit)
	code, output := d.End(unix.SIGHUP)
	if left, err := os.ReadDir(temporary); code != 128+int(unix.SIGHUP) || err != nil || len(left) > 0 {
		t.Errorf("exit code %d, and %v is left (%v):\n%s", code, left, err, output)
	}
}

func testInterruptedDrill(t *testing.T, signal unix.Signal) {
	t.Parallel()
	c := drillable(t)
	dir := reportDir(t)
	d := begin(t, c, dir)
	deadline := lastDeadline(t, c)
	d.Signal(signal)
	interrupted := time.Now()
	await(t, "Ctrl-C removes the rules before they expire", time.Until(deadline), func() bool { return active(t, c) == 0 })
	timelimit.Check(t, "removing the rules after Ctrl-C", time.Since(interrupted), 5*time.Second)
	code, output := d.AwaitExit(limit)
	if code != 128+int(signal) {
		t.Errorf("exit code %d:\n%s", code, output)
	}
	text, err := os.ReadFile(filepath.Join(dir, report.DataName))
	if err != nil {
		t.Fatalf("%v; it printed:\n%s", err, output)
	}
	var r report.Report
	if err := json.Unmarshal(text, &r); err != nil || r.Verdict != report.Interrupted || len(r.Violations) > 0 {
		t.Errorf("%v, verdict %q: %s", err, r.Verdict, r.Summary)
	}
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Timeout)
	defer cancel()
	left, err := c.Client().Get(ctx, drill.Prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || left.Count != 0 {
		t.Errorf("%d keys of the drill are left (%v)", left.Count, err)
	}
	c.AwaitHealthy()
	c.AwaitEqual()
}
