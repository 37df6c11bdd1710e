package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// recoverInPlace follows docs/disaster-recovery.md for a stopped member, and gives it --join as the manual recommends for every member.
func recoverInPlace(t *testing.T, n, other *cluster.Node) {
	t.Helper()
	offlineTool(t, 0, "recover", n.Dir, "--accept-loss", planOf(t, n).Token, "--to", n.Dir+".recovered")
	n.Dir += ".recovered"
	n.Unset("--initial-cluster", "--initial-cluster-state")
	n.Set("--data-dir="+n.Dir, "--join="+other.ClientURL())
}

// mustRefuseRecovery starts a recovered member whose cluster still works.
func mustRefuseRecovery(t *testing.T, n *cluster.Node, says string) {
	t.Helper()
	n.Start()
	exit := n.AwaitExit(time.Now(), exitPatience)
	if exit.Code != 1 || !said(exit.Output, "`quorumctl recover` is for a cluster that has lost its quorum") || !said(exit.Output, says) {
		t.Fatalf("exit code %d, want 1 and %q:\n%s", exit.Code, says, strings.Join(exit.Output, "\n"))
	}
}

// mustBeFenced waits until running members exit, because their cluster was replaced.
func mustBeFenced(t *testing.T, says string, nodes ...*cluster.Node) {
	t.Helper()
	for _, n := range nodes {
		refusedIs(t, n, time.Now(), says)
	}
}

// restartFenced starts fenced members again, as after a fence by mistake.
func restartFenced(t *testing.T, nodes ...*cluster.Node) {
	t.Helper()
	for _, n := range nodes {
		if err := os.Remove(filepath.Join(n.Dir, "refused")); err != nil {
			t.Fatal(err)
		}
		n.Start()
	}
}

// startWithKey starts three members that all have the key "before".
func startWithKey(t *testing.T, program cluster.Program) *cluster.Cluster {
	c := cluster.Start(t, cluster.Config{Program: program})
	put(t, c, "before", "v")
	c.AwaitEqual()
	return c
}

func mustHaveKeys(t *testing.T, c *cluster.Cluster, node int, keys ...string) {
	t.Helper()
	c.Revision(node)
	for _, key := range keys {
		if r, err := c.Client(node).Get(t.Context(), key); err != nil || r.Count != 1 {
			t.Fatalf("get %s from %s: %v, error %v", key, c.Nodes[node].Name, r, err)
		}
	}
}

// A recovered member has the only copy of its writes. It must outlive the old majority, although its flags name that majority.
func TestRecoveredMemberFencesTheOldMajority(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := startWithKey(t, cluster.QuorumKV(t))
	survivor, old := c.Nodes[0], c.Nodes[1:]
	survivor.Stop()
	recoverInPlace(t, survivor, old[0])

	mustRefuseRecovery(t, survivor, "3 of its 3 voters are running")
	othersServe(t, c, "lost")

	c.KillAll()
	survivor.Restart()
	othersServe(t, c, "after")
	for _, n := range old {
		n.Start()
	}
	mustBeFenced(t, "move the directory aside", old...)
	mustHaveKeys(t, c, 0, "before", "after")

	// The fence also holds if the old majority is there first.
	survivor.Kill()
	restartFenced(t, old...)
	mustHaveKeys(t, c, 1, "before", "lost")
	survivor.Restart()
	mustBeFenced(t, "move the directory aside", old...)
	mustHaveKeys(t, c, 0, "before", "after")

	survivor.Stop()
	if err := os.WriteFile(filepath.Join(survivor.Dir, "supersedes"), []byte("corrupt"), 0o600); err != nil {
		t.Fatal(err)
	}
	survivor.Restart()
	awaitStatusError(t, c, 0, filepath.Join(survivor.Dir, "supersedes"))
	mustHaveKeys(t, c, 0, "before", "after")
}

// The recovered data lists only members that have been replaced since. Their successors must not be fenced.
func TestRecoveryFromAnOutdatedMembership(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := startWithKey(t, cluster.QuorumKV(t))
	outdated := c.Nodes[0]
	outdated.Stop()
	for _, n := range c.Nodes[1:3] {
		c.Add("--join="+n.ClientURL(), "--observer=true").Restart()
	}
	// The stopped member makes the cluster refuse some changes for a while.
	change := func(args ...string) {
		testkit.Eventually(t, strings.Join(args, " "), func() bool {
			return runTool(t, quorumctlPath(t), c.Endpoints(3), "", append([]string{"member"}, args...)).code == 0
		})
	}
	for _, n := range c.Nodes[3:] {
		change("promote", n.Name)
	}
	for _, n := range c.Nodes[1:3] {
		change("remove", n.Name)
		n.AwaitExit(time.Now(), exitPatience)
	}
	othersServe(t, c, "replaced")

	recoverInPlace(t, outdated, c.Nodes[1])
	mustRefuseRecovery(t, outdated, "joined after this member's data was written")
	othersServe(t, c, "after")
}

// Members of the previous release obey the fence, join a cluster that has one, and start on a directory with its file.
func TestFenceInAMixedCluster(t *testing.T) {
	t.Parallel()
	release, current := previousRelease(t).Server, cluster.QuorumKV(t)
	c := startWithKey(t, release)
	c.KillAll()
	survivor, old := c.Nodes[0], c.Nodes[1:3]
	recoverInPlace(t, survivor, old[0])
	survivor.Use(current)
	survivor.Restart()
	c.Add("--join=" + survivor.ClientURL()).Restart()
	othersServe(t, c, "mixed")
	for _, n := range old {
		n.Start()
	}
	mustBeFenced(t, "cluster has replaced this one", old...)

	survivor.Stop()
	survivor.Use(release)
	survivor.Restart()
	othersServe(t, c, "rolled back")

	survivor.Stop()
	survivor.Use(current)
	survivor.Restart()
	restartFenced(t, old...)
	mustBeFenced(t, "cluster has replaced this one", old...)
	mustHaveKeys(t, c, 3, "before", "mixed", "rolled back")
}
