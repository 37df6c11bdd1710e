package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestLocalClusterIsResized has `quorumkv cluster` grow from three nodes to five and shrink to one, as a user types it. The data stays, also
// when the command is killed in the middle and repeated.
func TestLocalClusterIsResized(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	dir, port := filepath.Join(t.TempDir(), "cluster"), cluster.ReserveLocalPorts(t, 5)
	start := func(nodes int) *cluster.Command {
		return cluster.Background(t, cluster.QuorumKV(t).Path,
			[]string{"cluster", "--data-dir", dir, "--port", fmt.Sprint(port), "--nodes", fmt.Sprint(nodes)})
	}
	endpoints := func(nodes int) string {
		var all []string
		for i := range nodes {
			all = append(all, fmt.Sprintf("127.0.0.1:%d", port+10_000*i))
		}
		return strings.Join(all, ",")
	}
	quorumctl := func(nodes int, args ...string) string {
		t.Helper()
		r := cluster.Run(t, quorumctlPath(t), append([]string{"--endpoints", endpoints(nodes)}, args...), exitPatience)
		if r.Code != 0 {
			t.Fatalf("quorumctl %v: exit code %d\n%s%s", args, r.Code, r.Stdout, r.Stderr)
		}
		return r.Stdout
	}

	c := start(3)
	c.AwaitLine("Ctrl-C stops all members", time.Minute)
	quorumctl(3, "put", "greeting", "hello")
	stopLocalCluster(c)
	for _, step := range []struct {
		nodes int
		kill  string // the line after which the command is killed first
	}{{5, "adding n4 and n5"}, {3, "n5 was removed"}, {1, ""}} {
		if step.kill != "" {
			c := start(step.nodes)
			c.AwaitLine(step.kill, time.Minute)
			c.Signal(unix.SIGKILL)
			c.AwaitExit(time.Minute)
			awaitFreePorts(t, port, 5)
		}
		c := start(step.nodes)
		c.AwaitLine("Ctrl-C stops", time.Minute)
		if got := quorumctl(step.nodes, "get", "greeting", "--print-value-only"); got != "hello\n" {
			t.Errorf("%d nodes have %q", step.nodes, got)
		}
		status := quorumctl(step.nodes, "endpoint", "status", "--cluster", "-w", "fields")
		if all, voters := strings.Count(status, `"IsLearner"`), strings.Count(status, `"IsLearner" : false`); all != step.nodes || voters != all {
			t.Errorf("%d nodes: %d members, %d vote:\n%s", step.nodes, all, voters, status)
		}
		stopLocalCluster(c)
	}
}

// awaitFreePorts waits until the nodes of a command that was killed are gone.
func awaitFreePorts(t *testing.T, port, nodes int) {
	t.Helper()
	testkit.Eventually(t, "the members of the killed command exit", func() bool { return portsFree(port, nodes) })
}
