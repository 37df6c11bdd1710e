package backup

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

// secret is part of keys, values and the names of users and roles.
const secret = "planted-secret"

func withRoot(program cluster.Program) cluster.Config {
	return cluster.Config{Program: program, Flags: []string{"--bcrypt-cost=4"}, User: "root", Password: "pw"}
}

// TestRestoreFromTheBucketAlone backs up a cluster with users under load, through a proxy that drops and delays requests. It destroys
// the cluster and the backup process, and restores both the moment before an accident and the newest state.
func TestRestoreFromTheBucketAlone(t *testing.T) {
	t.Parallel()
	sources(t, testRestoreFromTheBucketAlone)
}

func testRestoreFromTheBucketAlone(t *testing.T, server cluster.Program) {
	t.Parallel()
	bucket := s3test.Start(t)
	url := bucket.URL("production")
	recipient, identity := newKey(t)
	direct, flaky := newHost(t, bucket.Env()), newHost(t, flakyProxy(t, bucket).Env())
	c := cluster.Start(t, withRoot(server))
	addRoot(t, c)
	asRoot(t, c, 0, "auth enable")
	addTenant(t, c, "ann")

	load := startLoad(t, c)
	metrics := "127.0.0.1:" + strconv.Itoa(cluster.ReservePort(t))
	run := flaky.near(c).start("--user", "root:pw", "backup", "run", "--to", url, "--recipient", recipient, "--interval", "1s",
		"--listen-metrics", metrics)
	run.AwaitLine("is up to date", bucketTimeout)
	lease := addTenant(t, c, "bob")
	for range 4 {
		awaitAcks(t, load)
	}
	load.Stop()
	c.AwaitEqual()
	before := describe(t, c)
	chosen := direct.awaitComplete(url)
	expectMetrics(t, metrics, c.Revision(0), chosen)

	load = startLoad(t, c)
	_, err := c.Client().Revoke(t.Context(), lease)
	must(t, err)
	asRoot(t, c, 0, "user delete ann-"+secret)
	asRoot(t, c, 0, "del --prefix ann")
	addTenant(t, c, "eve")
	awaitAcks(t, load)
	load.Stop()
	c.AwaitEqual()
	after := describe(t, c)
	direct.awaitComplete(url)

	run.End(unix.SIGKILL)
	c.KillAll()
	for _, n := range c.Nodes {
		n.Wipe()
	}
	if found := filesWith(t, bucket.Dir, secret, "$2a$"); len(found) > 0 {
		t.Errorf("these objects have a secret or a password hash in clear text: %v", found)
	}

	flaky = flaky.with("QUORUMCTL_IDENTITY=" + identity)
	flaky.run(0, "backup", "status", url)
	restored := restoreCluster(t, flaky, url, "--time", chosen.Format(time.RFC3339Nano))
	expectSame(t, "at the chosen time", describe(t, restored), before)
	ctl(t, restored, 0, "--user", "ann-"+secret+":pw", "get", "ann-"+secret)
	ctl(t, restored, 1, "--user", "ann-"+secret+":pw", "get", "bob-"+secret)
	restored.KillAll()
	restored = restoreCluster(t, flaky, url)
	expectSame(t, "in the newest state", describe(t, restored), after)

	direct.near(restored).run(0, "--user", "root:pw", "snapshot", "save", bucket.URL("clear.db"))
	if found := filesWith(t, bucket.Dir, secret); len(found) != 1 {
		t.Errorf("the search must find the secret in an unencrypted snapshot; it found %v", found)
	}
}

// addTenant adds a user, a role, and a key with a lease that only this user may read.
func addTenant(t *testing.T, c *cluster.Cluster, name string) clientv3.LeaseID {
	t.Helper()
	for _, line := range []string{"user add %s:pw", "role add %s", "role grant-permission %s read %[1]s", "user grant-role %s %[1]s"} {
		asRoot(t, c, 0, fmt.Sprintf(line, name+"-"+secret))
	}
	lease, err := c.Client().Grant(t.Context(), 3600)
	must(t, err)
	put(t, c, name+"-"+secret, secret, clientv3.WithLease(lease.ID))
	return lease.ID
}

// describe returns a line for each key, lease, user and role of a cluster. The fixtures of the releases have these lines, so keep their form.
func describe(t *testing.T, c *cluster.Cluster) (lines []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client := c.Client()
	keys, err := client.Get(ctx, "", clientv3.WithFromKey())
	must(t, err)
	for _, kv := range keys.Kvs {
		lines = append(lines, fmt.Sprintf("key %q=%q version %d revisions %d..%d lease %x", kv.Key, kv.Value, kv.Version, kv.CreateRevision,
			kv.ModRevision, kv.Lease))
	}
	leases, err := client.Leases(ctx)
	must(t, err)
	for _, lease := range leases.Leases {
		ttl, err := client.TimeToLive(ctx, lease.ID)
		must(t, err)
		lines = append(lines, fmt.Sprintf("lease %x TTL %d", lease.ID, ttl.GrantedTTL))
	}
	users, err := client.UserList(ctx)
	must(t, err)
	for _, name := range users.Users {
		user, err := client.UserGet(ctx, name)
		must(t, err)
		lines = append(lines, fmt.Sprintf("user %s roles %v", name, user.Roles))
	}
	roles, err := client.RoleList(ctx)
	must(t, err)
	for _, name := range roles.Roles {
		role, err := client.RoleGet(ctx, name)
		must(t, err)
		line := "role " + name
		for _, p := range role.Perm {
			line += fmt.Sprintf(" %v %q..%q", p.PermType, p.Key, p.RangeEnd)
		}
		lines = append(lines, line)
	}
	auth, err := client.AuthStatus(ctx)
	must(t, err)
	lines = append(lines, fmt.Sprint("authentication ", auth.Enabled))
	slices.Sort(lines)
	return lines
}

func expectSame(t *testing.T, when string, got, want []string) {
	t.Helper()
	without := func(all, others []string) []string {
		rest := slices.DeleteFunc(slices.Clone(all), func(line string) bool { _, found := slices.BinarySearch(others, line); return found })
		return rest[:min(len(rest), 10)]
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s, the restored cluster lacks %q, and has in addition %q", when, without(want, got), without(got, want))
	}
}

// restoreCluster restores a backup into three members, and starts them.
func restoreCluster(t *testing.T, h host, url string, flags ...string) *cluster.Cluster {
	t.Helper()
	c := cluster.New(t, withRoot(cluster.QuorumKV(t)))
	var members []string
	for _, n := range c.Nodes {
		members = append(members, n.Name+"="+n.PeerURL())
	}
	dir := filepath.Join(t.TempDir(), "restored")
	r := h.run(0, append([]string{"snapshot", "restore", url, "--data-dir", dir, "--initial-cluster", strings.Join(members, ",")}, flags...)...)
	if r.Stderr != "" {
		t.Errorf("the restore warns:\n%s", r.Stderr)
	}
	for _, n := range c.Nodes {
		n.Wipe()
		must(t, os.Rename(filepath.Join(dir, n.Name), n.Dir))
	}
	c.StartAll()
	return c
}

// expectMetrics waits for the metrics, which change only after the response to an upload has arrived.
func expectMetrics(t *testing.T, address string, revision int64, complete time.Time) {
	t.Helper()
	var text []byte
	value := func(name string) float64 {
		match := regexp.MustCompile(`(?m)^quorumkv_backup_` + name + ` (\S+)$`).FindSubmatch(text)
		if match == nil {
			t.Fatalf("no metric %s in:\n%s", name, text)
		}
		number, err := strconv.ParseFloat(string(match[1]), 64)
		must(t, err)
		return number
	}
	for start := time.Now(); time.Since(start) < patience; time.Sleep(100 * time.Millisecond) {
		response, err := http.Get("http://" + address + "/metrics")
		must(t, err)
		text, err = io.ReadAll(response.Body)
		response.Body.Close()
		must(t, err)
		if value("complete_revision") == float64(revision) && value("complete_timestamp_seconds") >= float64(complete.Unix()) &&
			value("chains_started_total") == 1 && value("spare") == 0 {
			return
		}
	}
	t.Errorf("want one chain that is complete up to revision %d and %v:\n%s", revision, complete, text)
}
