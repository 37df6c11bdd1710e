package e2e

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// putRandom writes incompressible values of 50 KB below a prefix.
func putRandom(t *testing.T, c *cluster.Cluster, prefix string, megabytes int) {
	t.Helper()
	var group errgroup.Group
	group.SetLimit(8)
	for i := range 20 * megabytes {
		group.Go(func() error {
			value := make([]byte, 50_000)
			rand.Read(value)
			_, err := c.Client().Put(t.Context(), fmt.Sprint(prefix, i), string(value))
			return err
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
}

// deleteAndCompact returns the compact revision.
func deleteAndCompact(t *testing.T, c *cluster.Cluster, prefix string, options ...clientv3.CompactOption) int64 {
	t.Helper()
	if _, err := c.Client().Delete(t.Context(), prefix, clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	revision := c.AwaitEqual()
	if _, err := c.Client().Compact(t.Context(), revision, options...); err != nil {
		t.Fatal(err)
	}
	return revision
}

// startSecure starts three members with TLS and authentication, and returns the flags with which quorumctl reaches them.
func startSecure(t *testing.T) (*cluster.Cluster, []string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "tls")
	offlineTool(t, 0, "cert", "init", "--dir", dir)
	offlineTool(t, 0, "cert", "member", "all", "127.0.0.1", "--dir", dir)
	ca, cert, key := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "all.crt"), filepath.Join(dir, "all.key")
	config, err := transport.TLSInfo{TrustedCAFile: ca}.ClientConfig()
	if err != nil {
		t.Fatal(err)
	}
	c := cluster.Start(t, cluster.Config{Secure: true, TLS: config, User: "root", Password: "secret", Flags: []string{
		"--bcrypt-cost=4", "--cert-file=" + cert, "--key-file=" + key,
		"--peer-cert-file=" + cert, "--peer-key-file=" + key, "--peer-trusted-ca-file=" + ca,
	}})
	c.AwaitHealthy()
	flags := []string{"--cacert", ca, "--endpoints", c.Endpoints()[0]}
	for _, command := range []string{"user add root:secret", "user grant-role root root", "user add ann:secret", "auth enable"} {
		offlineTool(t, 0, append(strings.Fields(command), flags...)...)
	}
	return c, flags
}

// TestDefragmentOnline shrinks the files of all members while clients write, read and watch.
func TestDefragmentOnline(t *testing.T) {
	onlyQuorumKV(t)
	c, flags := startSecure(t)
	putRandom(t, c, "junk/", 10)
	putRandom(t, c, "keep/", 3)
	compacted := deleteAndCompact(t, c, "junk/", clientv3.WithCompactPhysical())
	events := c.Client(0).Watch(t.Context(), "", clientv3.WithPrefix(), clientv3.WithRev(compacted+1))
	_, seed := newRand(t)
	load := startLoad(t, c, 4, 2, seed)
	awaitAcks(t, load, 50)
	revision := c.Revision(0)
	hash := func(node int) uint32 {
		t.Helper()
		if _, err := c.Client(node).Get(t.Context(), "any"); err != nil { // the member has reached the revision
			t.Fatal(err)
		}
		r, err := c.Client(node).HashKV(t.Context(), c.Endpoints(node)[0], revision)
		if err != nil {
			t.Fatal(err)
		}
		return r.Hash
	}
	want := hash(0)
	var sizes []int64
	for _, n := range c.Nodes {
		sizes = append(sizes, stateBytes(t, n))
	}

	if r := offlineTool(t, 1, append([]string{"defrag", "--user", "ann:secret"}, flags...)...); !strings.Contains(r.Stderr, "permission denied") {
		t.Errorf("without the role root: %s", r.Stderr)
	}
	if failures := load.FailuresDuring(func() {
		offlineTool(t, 0, append([]string{"defrag", "--cluster", "--user", "root:secret"}, flags...)...)
	}); len(failures) > 0 {
		t.Errorf("requests failed: %v", failures)
	}
	for i, n := range c.Nodes {
		if after := stateBytes(t, n); after > sizes[i]/2 || hash(i) != want {
			t.Errorf("%s has %d bytes, %d before; hash %x, %x before", n.Name, after, sizes[i], hash(i), want)
		}
		if _, ok := n.AwaitLog("defragmented the state file", requestTimeout); !ok {
			t.Errorf("%s has not logged the end", n.Name)
		}
	}
	awaitAcks(t, load, 50)
	settle(t, c, load)

	for next, last := compacted+1, c.AwaitEqual(); next <= last; {
		r, ok := <-events
		if !ok || r.Err() != nil {
			t.Fatalf("the watch ended before revision %d: %v", next, r.Err())
		}
		for _, e := range r.Events {
			if e.Kv.ModRevision != next {
				t.Fatalf("event of revision %d, want %d", e.Kv.ModRevision, next)
			}
			next++
		}
	}
	c.KillAll()
	c.StartAll()
	settle(t, c, load)
}

// TestDefragmentEndsNoSpaceAlarm: the state file has filled the disk, and the operator deletes, compacts and defragments.
func TestDefragmentEndsNoSpaceAlarm(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.New(t, cluster.Config{Nodes: 1, Flags: []string{"--disk-ballast-bytes=16MiB"}})
	n := c.Nodes[0]
	mountVolume(t, n.Dir)
	c.StartAll()
	putRandom(t, c, "junk/", 50)
	putRandom(t, c, "keep/", 5)
	if _, err := c.Client().Compact(t.Context(), c.Revision(0), clientv3.WithCompactPhysical()); err != nil { // flushes
		t.Fatal(err)
	}
	filler := fillVolume(t, n.Dir)
	info, err := os.Stat(filler)
	if err == nil {
		err = os.Truncate(filler, info.Size()-5<<20) // less than the copy needs, without the ballast
	}
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "writes are refused", func() bool { return errors.Is(tryPut(c), rpctypes.ErrNoSpace) })
	defrag := []string{"defrag", "--endpoints", c.Endpoints()[0]}
	if r := offlineTool(t, 1, defrag...); !strings.Contains(r.Stderr, "not enough free disk space") {
		t.Errorf("with too much live data: %s", r.Stderr)
	}
	deleteAndCompact(t, c, "junk/")
	offlineTool(t, 0, defrag...)
	if size := stateBytes(t, n); size > 10<<20 {
		t.Errorf("the file has %d bytes", size)
	}
	testkit.Eventually(t, "writes are accepted", func() bool { return tryPut(c) == nil })
	if count, _ := n.Metric("etcd_disk_backend_defrag_duration_seconds_count"); count != 1 {
		t.Errorf("the metric counts %v defragmentations", count)
	}
	if running, ok := n.Metric("etcd_disk_defrag_inflight"); running != 0 || !ok {
		t.Errorf("etcd_disk_defrag_inflight is %v; exported: %t", running, ok)
	}
}
