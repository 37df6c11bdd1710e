package e2e

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// startWithRoot starts one member with authentication. The function runs quorumctl as root, and returns its standard error.
func startWithRoot(t *testing.T) (*cluster.Cluster, func(stdin, command string) string) {
	if cluster.Server(t).IsEtcd() {
		t.Skip("etcd has neither standby learners nor warnings")
	}
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Nodes: 1, User: "root", Password: "pw", Flags: []string{"--bcrypt-cost=4", "--exchange-dead-after=30m"}})
	c.AwaitHealthy()
	ctl := func(stdin, command string) string {
		t.Helper()
		r := runTool(t, quorumctlPath(t), c.Endpoints(0), stdin, strings.Fields("--user root:pw --command-timeout 30s "+command))
		if r.code != 0 {
			t.Fatalf("%s: exit code %d\n%s%s", command, r.code, r.stdout, r.stderr)
		}
		return r.stderr
	}
	for _, command := range []string{"user add root:pw", "user grant-role root root", "auth enable"} {
		ctl("", command)
	}
	return c, ctl
}

// With authentication, root adds standby learners. The first waits for the second, and then both are promoted.
func TestStandbyWithAuthentication(t *testing.T) {
	c, ctl := startWithRoot(t)
	first := c.Nodes[0]
	add := func() *cluster.Node {
		n := c.Add("--join=" + first.PeerURL())
		if stderr := ctl("", "member add "+n.Name+" --standby --peer-urls="+n.PeerURL()); stderr != "" {
			t.Errorf("member add: %s", stderr)
		}
		n.Start()
		n.AwaitReady()
		return n
	}
	add()
	first.AwaitMetric("quorumkv_spares", func(n float64) bool { return n == 1 })
	add()
	if _, ok := first.AwaitLogs("promoted a learner to voter", 2, memberPatience); !ok {
		t.Error("the standby learners were not promoted")
	}
}

// As in etcd, the call that changes the password of a user without one succeeds and has no effect. quorumctl fails.
func TestPasswdOfUserWithoutPassword(t *testing.T) {
	c, ctl := startWithRoot(t)
	ctl("", "user add with:old")
	ctl("", "user add without --no-password")
	ctl("new\n", "user passwd --interactive=false with")
	r := runTool(t, quorumctlPath(t), c.Endpoints(0), "new\n", strings.Fields("--user root:pw user passwd --interactive=false without"))
	if r.code != 1 || r.stdout != "" || !strings.Contains(r.stderr, "--no-password") {
		t.Errorf("exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
}
