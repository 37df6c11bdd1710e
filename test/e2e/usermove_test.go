package e2e

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// With authentication on, the members withhold their list from an unknown peer URL. A move has the same outcomes as without it.
func TestMemberMovesWithAuthentication(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	const password = "secret"
	c := cluster.Start(t, cluster.Config{User: "root", Password: password})
	quorumctl := func(args ...string) {
		t.Helper()
		if r := runTool(t, quorumctlPath(t), c.Endpoints(0), password+"\n", args); r.code != 0 {
			t.Fatalf("quorumctl %s: exit code %d\n%s%s", strings.Join(args, " "), r.code, r.stdout, r.stderr)
		}
	}
	quorumctl("user", "add", "root", "--interactive=false")
	quorumctl("auth", "enable")
	n := c.Nodes[2]
	id := memberID(t, c, n)
	update := func(url string) { quorumctl("--user", "root", "member", "update", id, "--peer-urls="+url) }

	// With --initial-cluster, the update comes first. The refusal must not blame the quorum.
	n.Stop()
	url := freePeerURL(t)
	moveTo(n, url)
	mustNotStart(t, n, "where the cluster has no member", "quorumctl member update "+id)
	update(url)
	n.Restart()

	// With --join, the member may start first.
	n.Stop()
	url = freePeerURL(t)
	moveTo(n, url)
	n.Set("--initial-cluster=", "--join="+c.Nodes[0].PeerURL())
	n.Start()
	if _, ok := n.AwaitLog("--peer-urls="+url, exitPatience); !ok {
		t.Fatalf("%s does not ask for `member update`:\n%s", n.Name, lastLines(n.Log(60)))
	}
	update(url)
	put(t, c, "key", "value")
	c.AwaitEqual()
}
