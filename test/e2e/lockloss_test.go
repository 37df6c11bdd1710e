package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// lockCommand runs a script under a lock, in dir.
func lockCommand(t *testing.T, dir string, flags []string, script string) *cluster.Command {
	args := append([]string{"-C", dir, quorumctlPath(t), "lock", "job"}, flags...)
	return cluster.Background(t, "env", append(args, "--", "sh", "-c", script))
}

// The holder's only endpoint freezes. Every process of its job has a file lock, which the next holder finds if one is left.
func TestLockStopsItsJobBeforeTheNextHolder(t *testing.T) {
	t.Parallel()
	const stubborn = `sh -c 'trap "echo child terminated" TERM; echo working; for i in $(seq 600); do sleep 0.1; done'`
	for name, job := range map[string]string{
		"command exits with 0":  `trap "exit 0" TERM; setsid ` + stubborn + ` & wait`,
		"command keeps running": `trap : TERM; ` + stubborn + `; sleep 60`,
		"command has ended":     stubborn + ` &`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, dir := cluster.Start(t, cluster.Config{InMemory: true}), t.TempDir()
			leader, frozen := c.Leader(), c.Followers()[0]
			holder := lockCommand(t, dir, []string{"--ttl=5", "--endpoints", c.Nodes[frozen].ClientAddr}, "exec 9>busy; flock 9; "+job)
			holder.AwaitLine("working", patience)
			next := lockCommand(t, dir, []string{"--endpoints", c.Nodes[leader].ClientAddr}, "flock --nonblock busy true")
			c.Nodes[frozen].Pause()
			defer c.Nodes[frozen].Continue()
			if code, output := next.AwaitExit(patience); code != 0 {
				t.Fatalf("the next holder runs beside the job: exit code %d\n%s", code, output)
			}
			if code, output := holder.AwaitExit(patience); code != 1 || !strings.Contains(output, "child terminated") {
				t.Errorf("exit code %d, want 1 and a SIGTERM before the SIGKILL\n%s", code, output)
			}
		})
	}
}

// Each member fails in turn, so the faults strike the leader, and the member that renews the lease.
func TestLockedJobOutlastsTheFailureOfEachMember(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct{ inject, heal func(*cluster.Node) }{
		"restart": {func(n *cluster.Node) { n.Stop() }, func(n *cluster.Node) { n.Restart() }},
		"crash":   {(*cluster.Node).Kill, func(n *cluster.Node) { n.Restart() }},
		"freeze":  {(*cluster.Node).Pause, (*cluster.Node).Continue},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := cluster.Start(t, cluster.Config{InMemory: true, Flags: []string{"--bcrypt-cost=4"}})
			dir, admin := t.TempDir(), c.Client()
			orFail(admin.UserAdd(t.Context(), "root", "secret"))(t)
			orFail(admin.UserGrantRole(t.Context(), "root", "root"))(t)
			orFail(admin.AuthEnable(t.Context()))(t)
			job := lockCommand(t, dir, []string{"--user=root:secret", "--endpoints", strings.Join(c.Endpoints(), ",")},
				"echo working; until [ -e done ]; do sleep 0.1; done")
			job.AwaitLine("working", patience)
			for i, n := range c.Nodes {
				fault.inject(n)
				awaitRenewals(t, job, c.Nodes[(i+1)%3], c.Nodes[(i+2)%3])
				fault.heal(n)
			}
			testkit.Must(t, os.WriteFile(filepath.Join(dir, "done"), nil, 0o600))
			if code, output := job.AwaitExit(patience); code != 0 {
				t.Errorf("exit code %d\n%s", code, output)
			}
		})
	}
}

// awaitRenewals waits until the members have confirmed two more renewals.
func awaitRenewals(t *testing.T, job *cluster.Command, members ...*cluster.Node) {
	t.Helper()
	renewals := func() (total float64) {
		for _, n := range members {
			metrics, _ := n.Get("/metrics")
			_, value, _ := strings.Cut(metrics, "\netcd_debugging_lease_renewed_total ")
			var count float64
			_, _ = fmt.Sscan(value, &count) // 0 without the metric
			total += count
		}
		return total
	}
	before := renewals()
	testkit.Eventually(t, "the lease is renewed", func() bool { return renewals() >= before+2 || !job.Running() })
}
