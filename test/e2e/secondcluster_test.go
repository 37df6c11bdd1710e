package e2e

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// growToThree adds two members to a running single-member cluster.
func growToThree(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for range 2 {
		c.Add("--join=" + c.Nodes[0].ClientURL()).Start()
	}
	awaitVoters(t, c, 3)
	put(t, c, "key", "value")
	c.AwaitEqual()
}

// mustNeverServe starts a member that has to be refused before it is ready.
func mustNeverServe(t *testing.T, n *cluster.Node, says ...string) {
	t.Helper()
	mustBeRefused(t, n, says...)
	if said(n.Log(1000), "ready to serve client requests") {
		t.Errorf("%s served clients before it was refused", n.Name)
	}
}

// awaitStatusError waits until a member reports an error with that text in Status.
func awaitStatusError(t *testing.T, c *cluster.Cluster, node int, text string) {
	t.Helper()
	for deadline := time.Now().Add(exitPatience); ; time.Sleep(50 * time.Millisecond) {
		status, err := c.Status(node)
		if err == nil && said(status.Errors, text) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("Status of %s lacks %q: %v, %v", c.Nodes[node].Name, text, status, err)
		}
	}
}

// The first member of a grown cluster has only itself in its flags, so an empty directory would bootstrap a second cluster. Its IDs are those
// of the real member, unless that was restored or replaced.
func TestWipedFirstMemberNeverServes(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	for _, origin := range []string{"bootstrapped", "restored", "replaced"} {
		t.Run(origin, func(t *testing.T) {
			c := cluster.New(t, cluster.Config{Nodes: 1})
			first := c.Nodes[0]
			if origin == "restored" {
				offlineTool(t, 0, "snapshot", "restore", leaveBackup(t, 0), "--data-dir", first.Dir, "--name", first.Name,
					"--initial-cluster", first.Name+"="+first.PeerURL())
			}
			c.StartAll()
			growToThree(t, c)
			if origin == "replaced" {
				first.Stop()
				first.Wipe()
				first.Set("--join="+c.Nodes[1].ClientURL(), "--replace=true")
				first.Restart()
				awaitVoters(t, c, 3)
				first.Set("--join=", "--replace=false")
			}
			first.Kill()
			own := exchangeDir(t, first, "")
			mustNeverServe(t, first, "was wiped or replaced")
			othersServe(t, c, "wiped")

			c.KillAll()
			mustNeverServe(t, first, "in an earlier run", "was wiped or replaced")
			first.Set("--join="+c.Nodes[1].ClientURL(), "--replace=true")
			mustNeverServe(t, first, "quorumkv: --replace is ignored because "+first.Dir+" is not empty")

			exchangeDir(t, first, own)
			c.StartAll()
			c.AwaitEqual()
		})
	}
}

// While its peers are down, nothing tells a wiped first member, or an old copy of it, from a new cluster. It stops when the first peer returns.
func TestLoneMemberStopsWhenPeersReturn(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	first := c.Nodes[0]
	first.Stop()
	beforeGrowth := copyDir(t, first.Dir)
	first.Restart()
	growToThree(t, c)
	c.KillAll()
	for dir, reason := range map[string]string{"": "was wiped or replaced", beforeGrowth: "two copies of the directory"} {
		exchangeDir(t, first, dir)
		first.Restart()
		begin := time.Now()
		c.Nodes[1].Start()
		refusedIs(t, first, begin, reason)
		c.Nodes[1].Kill()
		mustNeverServe(t, first, "in an earlier run", reason)
	}
	if err := os.Remove(filepath.Join(first.Dir, "refused")); err != nil {
		t.Fatal(err)
	}
	first.Restart()
}

// After a power cut the first member starts first, on an empty disk. The peers know it under other IDs than its flags produce, because it
// was replaced earlier or the cluster was restored.
func TestLoneMemberWithOtherIDsStopsWhenPeersReturn(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	for _, history := range []string{"replaced", "restored"} {
		t.Run(history, func(t *testing.T) {
			t.Parallel()
			c := cluster.New(t, cluster.Config{Nodes: 1})
			first := c.Nodes[0]
			if history == "restored" {
				offlineTool(t, 0, "snapshot", "restore", leaveBackup(t, 0), "--data-dir", first.Dir, "--name", first.Name,
					"--initial-cluster="+first.Name+"="+first.PeerURL())
			}
			c.StartAll()
			growToThree(t, c)
			if history == "replaced" {
				first.Kill()
				first.Wipe()
				first.Set("--join="+c.Nodes[1].PeerURL(), "--replace=true")
				first.Restart()
				c.AwaitEqual()
				first.Unset("--join", "--replace")
			}
			c.KillAll()
			first.Wipe()
			first.Restart()
			begin := time.Now()
			c.Nodes[1].Start()
			c.Nodes[2].Start()
			refusedIs(t, first, begin, "they may exist only in")
			mustNeverServe(t, first, "in an earlier run")
		})
	}
}

// The first member of a grown cluster is restored from a snapshot. Its flags name no other member, but the others call it.
func TestRestoredFirstMemberNeverServes(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	growToThree(t, c)
	first := c.Nodes[0]
	first.Kill()
	first.Wipe()
	offlineTool(t, 0, "snapshot", "restore", leaveBackup(t, 0), "--data-dir", first.Dir)
	othersServe(t, c, "before")
	mustNeverServe(t, first, "separate single-member cluster", "--replace")
	othersServe(t, c, "after")
	c.KillAll()
	mustNeverServe(t, first, "in an earlier run")
}

// Two wiped members of three are a quorum. Once the third has refused them, they do not form a cluster while it is down.
func TestWipedMajorityStaysRefused(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{})
	c.AwaitEqual()
	wiped, survivor := c.Nodes[:2], c.Nodes[2]
	for _, n := range wiped {
		n.Kill()
		n.Wipe()
	}
	for _, n := range wiped {
		mustBeRefused(t, n, "was wiped or replaced")
	}
	survivor.Kill()
	for _, n := range wiped {
		mustNeverServe(t, n, "in an earlier run")
	}
}

// After a recovery or a restore, forgotten members of the old cluster call the new one under the same name and address. They do not stop it,
// and both sides say what is wrong.
func TestOldMembersDoNotStopANewCluster(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{})
	c.AwaitEqual()
	n, old := c.Nodes[0], c.Nodes[1]
	n.Kill()
	c.Nodes[2].Kill()
	c.AwaitNoLeader(1) // until it steps down, an old leader speaks for a working cluster
	n.Wipe()
	offlineTool(t, 0, "snapshot", "restore", leaveBackup(t, 0), "--data-dir", n.Dir, "--name", n.Name)
	n.Set("--initial-cluster=" + n.Name + "=" + n.PeerURL())
	n.Restart()
	awaitStatusError(t, c, 1, "cluster id differs: n1 at "+n.PeerURL())
	awaitStatusError(t, c, 1, "move its data directory aside")
	c.AwaitNoLeader(1)
	for _, path := range []string{"/health", "/readyz"} {
		if body, err := old.Get(path); !strings.Contains(body, "cluster id differs") {
			t.Errorf("%s of the old member: %q, %v", path, body, err)
		}
	}

	c.Nodes[2].Restart() // now the old cluster has a leader too
	awaitStatusError(t, c, 0, "expects n1 to be in its cluster")
	ctx, cancel := context.WithTimeout(t.Context(), exitPatience)
	defer cancel()
	if _, err := c.Client(0).Put(ctx, "key", "value"); err != nil {
		t.Errorf("put through the new cluster: %v", err)
	}
	if status, err := c.Status(1); err != nil || slices.ContainsFunc(status.Errors, func(e string) bool { return strings.Contains(e, "cluster id") }) {
		t.Errorf("a member with a leader reports %v, %v", status, err)
	}
}
