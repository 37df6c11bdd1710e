package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestLocalClusterWithUsers: `quorumkv cluster` has no password, and shows all the same who leads. It says what to do before nodes come or go.
func TestLocalClusterWithUsers(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	dir, port := filepath.Join(t.TempDir(), "cluster"), cluster.ReserveLocalPorts(t, 3)
	start := func(nodes int) *cluster.Command {
		return cluster.Background(t, cluster.QuorumKV(t).Path,
			[]string{"cluster", "--data-dir", dir, "--port", fmt.Sprint(port), "--nodes", fmt.Sprint(nodes)})
	}
	c := start(3)
	c.AwaitLine("Ctrl-C stops all members", time.Minute)
	for _, args := range []string{"user add root --interactive=false", "auth enable"} {
		endpoint := []string{fmt.Sprintf("127.0.0.1:%d", port)}
		if r := runTool(t, quorumctlPath(t), endpoint, "secret\n", strings.Fields(args)); r.code != 0 {
			t.Fatalf("%s: exit code %d\n%s%s", args, r.code, r.stdout, r.stderr)
		}
	}
	stopLocalCluster(c)

	c = start(3)
	c.AwaitLine("Ctrl-C stops all members", time.Minute)
	stopLocalCluster(c)
	text := strings.Join(c.Lines(), "\n")
	if strings.Contains(text, "unknown") || strings.Count(text, " leader ") != 1 || strings.Count(text, " follower ") != 2 {
		t.Errorf("it does not know who leads:\n%s", text)
	}
	for _, nodes := range []int{1, 5} {
		c = start(nodes)
		if code, output := c.AwaitExit(time.Minute); code == 0 || !strings.Contains(output, "while authentication is enabled: "+
			"start the cluster with --nodes 3") {
			t.Errorf("%d nodes: exit code %d\n%s", nodes, code, output)
		}
	}
}
