package drills

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// startNeighbor starts the noisy-neighbor drill on a running cluster.
func startNeighbor(t *testing.T, c *cluster.Cluster, dir string, flags ...string) *cluster.Command {
	t.Helper()
	args := []string{"drill", "noisy-neighbor", "--drills-token", token, "--report", dir, "--endpoints", strings.Join(c.Endpoints(), ",")}
	return cluster.Background(t, cluster.Quorumctl(t), append(args, flags...))
}

// secureDrillable starts a cluster with TLS and users, and returns the flags with which quorumctl reaches it.
func secureDrillable(t *testing.T) (*cluster.Cluster, []string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "tls")
	for _, args := range [][]string{{"init"}, {"member", "all", "127.0.0.1"}} {
		if got := quorumctl(t, slices.Concat([]string{"cert"}, args, []string{"--dir", dir})...); got.code != 0 {
			t.Fatalf("quorumctl cert %v: %s", args, got.stderr)
		}
	}
	ca, cert, key := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "all.crt"), filepath.Join(dir, "all.key")
	config, err := transport.TLSInfo{TrustedCAFile: ca}.ClientConfig()
	if err != nil {
		t.Fatal(err)
	}
	c := cluster.Start(t, cluster.Config{
		Program: cluster.QuorumKV(t), Secure: true, TLS: config, User: "root", Password: "secret",
		Flags: []string{
			"--enable-drills", "--drills-token=" + token, "--bcrypt-cost=4", "--cert-file=" + cert, "--key-file=" + key,
			"--peer-cert-file=" + cert, "--peer-key-file=" + key, "--peer-trusted-ca-file=" + ca,
		},
	})
	c.Leader()
	c.AwaitHealthy()
	for _, args := range [][]string{{"user", "add", "root:secret"}, {"user", "grant-role", "root", "root"}, {"auth", "enable"}} {
		if got := quorumctl(t, append(args, "--cacert", ca, "--endpoints", c.Endpoints()[0])...); got.code != 0 {
			t.Fatalf("quorumctl %v: %s", args, got.stderr)
		}
	}
	return c, []string{"--cacert", ca, "--user", "root:secret"}
}

// TestNeighborOnRunningCluster runs every heavy client with TLS and users, and interrupts the drill while the large lease exists.
// The cluster must be left with the keys and leases that it had before.
func TestNeighborOnRunningCluster(t *testing.T) {
	t.Parallel()
	c, flags := secureDrillable(t)
	const foreign = drill.Prefix + "noisy-neighbor-0-heavy/00000000"
	if _, err := c.Client().Put(t.Context(), foreign, "of another drill"); err != nil {
		t.Fatal(err)
	}
	dir := reportDir(t)
	d := startNeighbor(t, c, dir, append(flags, "--keys", "6000", "--duration", "10s")...)
	d.AwaitLine("measuring latency before large lease", 2*limit)
	d.Signal(unix.SIGINT)
	if code, output := d.AwaitExit(limit); code != 128+int(unix.SIGINT) {
		t.Fatalf("exit code %d:\n%s", code, output)
	}

	r := readReport(t, dir)
	if len(r.Neighbors) < 4 {
		t.Errorf("the report has %d heavy clients, want at least 4", len(r.Neighbors))
	}
	checkNeighbors(t, r.Neighbors[:min(4, len(r.Neighbors))])
	keys, err := c.Client().Get(t.Context(), "", clientv3.WithPrefix(), clientv3.WithLimit(2))
	if err != nil || keys.Count != 1 || string(keys.Kvs[0].Key) != foreign {
		t.Errorf("keys after the drill: %v, %v", keys, err)
	}
	leases, err := c.Client().Leases(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range leases.Leases { // the load may leave a lease of seconds whose grant was in flight
		if ttl, err := c.Client().TimeToLive(t.Context(), l.ID); err != nil || ttl.GrantedTTL > 60 {
			t.Errorf("lease after the drill: %+v, %v", ttl, err)
		}
	}
}

// checkNeighbors fails the test if a heavy client achieved nothing, or the other clients were not measured beside it.
func checkNeighbors(t *testing.T, neighbors []report.Neighbor) {
	t.Helper()
	for _, n := range neighbors {
		if n.Requests.OK == 0 || n.Before.Reads+n.Before.Writes == 0 || n.During.Reads+n.During.Writes == 0 {
			t.Errorf("round without heavy or small requests: %+v", n)
		}
	}
}

// TestNeighborFails disturbs the cluster during a round, as a heavy client would on a server without isolation.
func TestNeighborFails(t *testing.T) {
	for mark, disturb := range map[string]func(*testing.T, *cluster.Cluster){
		"members lost": func(_ *testing.T, c *cluster.Cluster) {
			follower := c.Nodes[c.Followers()[0]]
			follower.Kill()
			follower.Restart()
		},
		"elections": func(t *testing.T, c *cluster.Cluster) {
			if _, err := c.Client(c.Leader()).MoveLeader(t.Context(), c.MemberIDs()[c.Followers()[0]]); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(mark, func(t *testing.T) {
			t.Parallel()
			c, dir := drillable(t), reportDir(t)
			d := startNeighbor(t, c, dir, "--keys", "100", "--rounds", "1")
			d.AwaitLine("measuring latency before", limit)
			disturb(t, c)
			code, output := d.AwaitExit(limit)
			missed := slices.ContainsFunc(readReport(t, dir).Marks, func(m report.Mark) bool { return m.Name == mark && !m.Kept })
			if code != 1 || !missed {
				t.Errorf("exit code %d, want 1 and the mark %q missed:\n%s", code, mark, output)
			}
			if left, err := c.Client().Get(t.Context(), drill.Prefix, clientv3.WithPrefix(), clientv3.WithCountOnly()); err != nil || left.Count != 0 {
				t.Errorf("keys after the drill: %v, %v", left, err)
			}
		})
	}
}

func TestNeighborChecksQuota(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{
		Program: cluster.QuorumKV(t), Flags: []string{"--enable-drills", "--drills-token=" + token, "--quota-backend-bytes=104857600"},
	})
	c.AwaitHealthy()
	before := c.Revision(c.Leader())
	refused(t, c.Endpoints(), []string{"quota", "lower --keys"}, "noisy-neighbor", "--drills-token", token)
	if after := c.Revision(c.Leader()); after != before {
		t.Errorf("the refused drill wrote revisions %d to %d", before+1, after)
	}
}

func TestNeighborSizeIsValidated(t *testing.T) {
	refused(t, nil, []string{"--keys is 99; allowed: 100 to"}, "noisy-neighbor", "--local", "3", "--keys", "99")
	refused(t, nil, []string{"failover has none"}, "run", "failover", "--local", "3", "--keys", "1000")
}
