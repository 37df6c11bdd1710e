package e2e

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestQuarantinedByRelease lets build c4c9b72 quarantine the sound state files of all members of a restored cluster, which one watch from
// the first revision does to it. The current build must use those directories as they are, and serve the same watch.
func TestQuarantinedByRelease(t *testing.T) {
	onlyQuorumKV(t)
	t.Parallel()
	old, err := cluster.Released("c4c9b72")
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	c := cluster.New(t, cluster.Config{})
	restoreInto(t, c, leaveBackup(t, 0), 0, 1, 2)
	for _, n := range c.Nodes {
		n.Use(old.Server)
	}
	c.StartAll()
	put, err := c.Client().Put(ctx, "new", "2")
	if err != nil {
		t.Fatal(err)
	}
	first := c.AwaitEqual() - 1
	markers := func(n *cluster.Node) []string {
		found, _ := filepath.Glob(filepath.Join(n.Dir, "state", "*", "condemned")) // the pattern is valid
		return found
	}

	for _, n := range c.Nodes {
		n.Pause() // so that no member rebuilds its state from another
	}
	for i, n := range c.Nodes {
		n.Continue()
		watching, stop := context.WithCancel(ctx)
		go c.Client(i).Watch(watching, "new", clientv3.WithRev(first))
		testkit.Eventually(t, "the quarantine of "+n.Name, func() bool { return len(markers(n)) > 0 })
		stop()
		n.Kill()
	}

	if r := offlineTool(t, 0, "check", "files", c.Nodes[0].Dir); !strings.Contains(r.Stdout, "quarantine") {
		t.Errorf("check files does not mention the quarantine:\n%s", r.Stdout)
	}
	offlineTool(t, 0, "recover", c.Nodes[0].Dir, "--plan")
	for _, n := range c.Nodes {
		n.Use(cluster.QuorumKV(t))
	}
	c.StartAll()
	for i, n := range c.Nodes {
		r := <-c.Client(i).Watch(ctx, "new", clientv3.WithRev(first))
		if r.Err() != nil || len(r.Events) != 1 || r.Events[0].Kv.ModRevision != put.Header.Revision {
			t.Errorf("%s: watch from the first revision: %v, %v", n.Name, r.Events, r.Err())
		}
		if left := markers(n); len(left) > 0 {
			t.Errorf("%s is still quarantined: %v", n.Name, left)
		}
	}
}
