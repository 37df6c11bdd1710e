package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// compressionTool runs `quorumctl compression` on a member, and expects an exit code and a text in the output.
func compressionTool(t *testing.T, n *cluster.Node, command string, code int, want string) {
	t.Helper()
	r := offlineTool(t, code, "compression", command, "--endpoints="+n.ClientURL(), "--command-timeout=30s", "--dial-timeout=30s")
	if !strings.Contains(r.Stdout+r.Stderr, want) {
		t.Fatalf("compression %s on %s, want %q:\n%s%s", command, n.Name, want, r.Stdout, r.Stderr)
	}
}

func awaitCompression(c *cluster.Cluster) {
	for _, n := range c.Nodes {
		n.AwaitMetric("quorumkv_compression_enabled", func(enabled float64) bool { return enabled == 1 })
	}
}

const compressibleKeys = 20

func compressibleValue(key string) string { return strings.Repeat("the value of "+key+", ", 5000) }

// putCompressible writes about 2 MB below a prefix.
func putCompressible(t *testing.T, c *cluster.Cluster, prefix string) {
	t.Helper()
	for i := range compressibleKeys {
		key := fmt.Sprintf("large/%s/%d", prefix, i)
		put(t, c, key, compressibleValue(key))
	}
}

// expectCompressible reads what a number of calls of putCompressible have written, through every member.
func expectCompressible(t *testing.T, c *cluster.Cluster, calls int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c.AwaitEqual()
	for i, n := range c.Nodes {
		got, err := c.Client(i).Get(ctx, "large/", clientv3.WithPrefix())
		if err != nil || len(got.Kvs) != calls*compressibleKeys {
			t.Fatalf("%s does not have %d large values: %v", n.Name, calls*compressibleKeys, err)
		}
		for _, kv := range got.Kvs {
			if string(kv.Value) != compressibleValue(string(kv.Key)) {
				t.Fatalf("%s has a wrong value for %s", n.Name, kv.Key)
			}
		}
	}
}

// storesPlainly reports whether any file of a stopped member has values of putCompressible uncompressed.
func storesPlainly(t *testing.T, n *cluster.Node, prefix string) bool {
	t.Helper()
	pattern := compressibleValue("large/" + prefix + "/0")[:2000]
	for _, name := range append(match(t, n, "wal", "*.log"), filepath.Join(n.Dir, stateFile(t, n))) {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(content), pattern) {
			return true
		}
	}
	return false
}

// TestCompressionInNewCluster takes compressed values through a restart, a member's catch-up, a watch, the offline check, a recovery and a
// restore from the state file.
func TestCompressionInNewCluster(t *testing.T) {
	onlyQuorumKV(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Config{})
	awaitCompression(c)
	compressionTool(t, c.Nodes[0], "status", 0, "Compression is enabled")
	compressionTool(t, c.Nodes[0], "enable", 0, "Compression is enabled")
	putCompressible(t, c, "a")
	c.StopAll()
	c.StartAll()
	putCompressible(t, c, "b")
	c.Add("--join=" + c.Nodes[0].ClientURL()).Start()
	c.Nodes[3].AwaitReady()
	expectCompressible(t, c, 2)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	values := int64(2 * compressibleKeys * len(compressibleValue("large/a/0")))
	if used, _, err := apiext.QuotaUsed(ctx, c.Client(3).ActiveConnection()); err != nil || used < values {
		t.Errorf("%d bytes of values count as %d towards the quota (%v)", values, used, err)
	}
	events := c.Client(3).Watch(ctx, "large/", clientv3.WithPrefix(), clientv3.WithRev(1))
	for seen := 0; seen < 2*compressibleKeys; {
		response, open := <-events
		if !open {
			t.Fatalf("the watch ended after %d events", seen)
		}
		for _, e := range response.Events {
			if seen++; string(e.Kv.Value) != compressibleValue(string(e.Kv.Key)) {
				t.Fatalf("the event of %s has a wrong value", e.Kv.Key)
			}
		}
	}

	c.Nodes[3].Stop() // its state file has everything
	for _, n := range c.Nodes[:3] {
		n.Kill()
	}
	for _, n := range c.Nodes {
		if storesPlainly(t, n, "a") || storesPlainly(t, n, "b") {
			t.Errorf("%s has uncompressed values on its disk", n.Name)
		}
		offlineTool(t, 0, "check", "files", n.Dir)
	}

	survivor := c.Nodes[0]
	restored := cluster.New(t, cluster.Config{Nodes: 1})
	restored.Nodes[0].Wipe()
	offlineTool(t, 0, "snapshot", "restore", filepath.Join(c.Nodes[3].Dir, stateFile(t, c.Nodes[3])), "--skip-hash-check",
		"--data-dir", restored.Nodes[0].Dir, initialCluster(t, restored))
	restored.StartAll()
	awaitCompression(restored)
	expectCompressible(t, restored, 2)

	survivor.Set("--force-new-cluster", "--initial-compression=false")
	survivor.Restart()
	compressionTool(t, survivor, "status", 0, "Compression is enabled")
	ctx, cancel = context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if got, err := c.Client(0).Get(ctx, "large/b/0"); err != nil || string(got.Kvs[0].Value) != compressibleValue("large/b/0") {
		t.Errorf("the recovered member has lost a value: %v", err)
	}
}

// TestClusterWithoutCompression can be rolled back, and stays without compression when the flag is dropped.
func TestClusterWithoutCompression(t *testing.T) {
	t.Parallel()
	old := previousRelease(t).Server
	c := cluster.Start(t, cluster.Config{Nodes: 1, Flags: []string{"--initial-compression=false"}})
	n := c.Nodes[0]
	putCompressible(t, c, "a")
	n.Stop()
	n.Unset("--initial-compression")
	n.Restart()
	putCompressible(t, c, "b")
	compressionTool(t, n, "status", 0, "Compression is disabled")
	n.Kill()
	n.Use(old)
	n.Restart()
	expectCompressible(t, c, 2)
	compressionTool(t, n, "status", 0, "Compression is disabled")
}

// TestCompressionAfterUpgrade enables compression in a cluster that began without it, and has a member of the previous release.
func TestCompressionAfterUpgrade(t *testing.T) {
	t.Parallel()
	old := previousRelease(t).Server
	c := cluster.New(t, cluster.Config{Flags: []string{"--initial-compression=false"}})
	first, late := c.Nodes[0], c.Nodes[2]
	for _, n := range c.Nodes[:2] {
		n.Start()
	}
	for _, n := range c.Nodes[:2] {
		n.AwaitReady()
	}
	compressionTool(t, first, "enable", 1, "compression requires all members")
	late.Use(old)
	late.Restart()
	putCompressible(t, c, "a")
	expectCompressible(t, c, 1)
	compressionTool(t, first, "status", 0, "Compression is disabled")
	compressionTool(t, first, "enable", 0, "Compression is enabled")
	awaitCompression(c)
	putCompressible(t, c, "b")
	expectCompressible(t, c, 2)

	late.Stop()
	if !storesPlainly(t, late, "a") || storesPlainly(t, late, "b") {
		t.Error("want the earlier values uncompressed, and the later ones compressed")
	}
	late.Use(cluster.QuorumKV(t))
	late.Restart()
	expectCompressible(t, c, 2)
}
