package backup

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func single(t *testing.T, server cluster.Program) *cluster.Cluster {
	t.Helper()
	return cluster.Start(t, cluster.Config{Nodes: 1, Program: server, Flags: []string{"--bcrypt-cost=4"}})
}

// asRoot runs quorumctl as the user root, which also works while authentication is disabled.
func asRoot(t *testing.T, c *cluster.Cluster, code int, line string) cluster.Result {
	t.Helper()
	return ctl(t, c, code, strings.Fields("--user root:pw "+line)...)
}

func addRoot(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	asRoot(t, c, 0, "user add root:pw")
	asRoot(t, c, 0, "user grant-role root root")
}

// awaitComplete waits until the backup has everything that was written before the call, and returns a time after that.
func awaitComplete(t *testing.T, folder string) time.Time {
	t.Helper()
	for now := time.Now(); time.Since(now) < 2*patience; time.Sleep(200 * time.Millisecond) {
		var status struct {
			Clusters []struct {
				Until time.Time `json:"complete_until"`
			}
		}
		r := cluster.Run(t, cluster.Quorumctl(t), []string{"backup", "status", folder, "--quick", "-w", "json"}, patience)
		if json.Unmarshal([]byte(r.Stdout), &status) == nil && len(status.Clusters) == 1 && status.Clusters[0].Until.After(now) {
			return time.Now()
		}
	}
	t.Fatal("the backup does not become complete")
	return time.Time{}
}

// restoreAndStart restores a backup into a cluster of one member, and starts it.
func restoreAndStart(t *testing.T, from string, flags ...string) (*cluster.Cluster, cluster.Result) {
	t.Helper()
	c := cluster.New(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t)})
	n := c.Nodes[0]
	r := ctl(t, c, 0, append([]string{"snapshot", "restore", from, "--data-dir", n.Dir, "--initial-cluster", n.Name + "=" + n.PeerURL()},
		flags...)...)
	n.Start()
	n.AwaitReady()
	return c, r
}

func expectUsers(t *testing.T, c *cluster.Cluster, enabled bool, want ...string) {
	t.Helper()
	if got := strings.Fields(asRoot(t, c, 0, "user list").Stdout); !slices.Equal(got, want) {
		t.Errorf("users %v, want %v", got, want)
	}
	if _, err := c.Client().Get(t.Context(), "k"); errors.Is(err, rpctypes.ErrUserEmpty) != enabled {
		t.Errorf("an anonymous read: %v; authentication should be enabled: %t", err, enabled)
	}
}

// TestUsersAreRestored changes users after a chain has begun, the last time just before the backup is stopped.
func TestUsersAreRestored(t *testing.T) { sources(t, testUsersAreRestored) }

func testUsersAreRestored(t *testing.T, server cluster.Program) {
	c, folder := single(t, server), filepath.Join(t.TempDir(), "backups")
	addRoot(t, c)
	asRoot(t, c, 0, "user add eve:pw")
	put(t, c, "k", "v")
	run := cluster.Background(t, cluster.Quorumctl(t), []string{"--endpoints", c.Endpoints()[0], "--user", "root:pw", "backup", "run", "--to", folder})
	run.AwaitLine("is up to date", patience)
	open := time.Now()

	asRoot(t, c, 0, "auth enable")
	asRoot(t, c, 0, "put secret 1")
	enabled := awaitComplete(t, folder)
	for _, line := range []string{
		"user delete eve", "role add reader", "role grant-permission reader read secret", "user add ann:new", "user grant-role ann reader",
	} {
		asRoot(t, c, 0, line)
	}
	stop(t, run, unix.SIGTERM)
	if r := ctl(t, c, 0, "backup", "status", folder); strings.Contains(r.Stdout, "INCOMPLETE") {
		t.Errorf("%s\n%v", r.Stdout, run.Lines())
	}

	newest, r := restoreAndStart(t, folder)
	expectUsers(t, newest, true, "ann", "root")
	if got := ctl(t, newest, 0, "--user", "ann:new", "get", "secret").Stdout; got != "secret\n1\n" {
		t.Errorf("ann reads %q", got)
	}
	if !strings.Contains(r.Stdout, "2 users, 1 role. Authentication is enabled") || r.Stderr != "" {
		t.Errorf("%s%s", r.Stdout, r.Stderr)
	}
	earlier, _ := restoreAndStart(t, folder, "--time", enabled.Format(time.RFC3339Nano))
	expectUsers(t, earlier, true, "eve", "root")
	first, _ := restoreAndStart(t, folder, "--time", open.Format(time.RFC3339Nano))
	expectUsers(t, first, false, "eve", "root")
}

// TestBackupIsLockedOut enables authentication under a backup that has no user.
func TestBackupIsLockedOut(t *testing.T) { sources(t, testBackupIsLockedOut) }

func testBackupIsLockedOut(t *testing.T, server cluster.Program) {
	c, folder := single(t, server), filepath.Join(t.TempDir(), "backups")
	addRoot(t, c)
	put(t, c, "k", "v")
	run := follow(t, c, folder)
	run.AwaitLine("is up to date", patience)
	asRoot(t, c, 0, "auth enable")
	if code, output := run.AwaitExit(patience); code != 1 || !strings.Contains(output, "user grant-role NAME root") {
		t.Errorf("exit code %d\n%s", code, output)
	}
	asRoot(t, c, 0, "put later v")
	expectText(t, ctl(t, c, 1, "backup", "status", folder).Stdout, "INCOMPLETE: .* lost its permission", "LATE: .* need the root role")
	restored, r := restoreAndStart(t, folder)
	expectUsers(t, restored, true, "root")
	expectText(t, r.Stderr, "Warning: writes .* may be missing: .* authentication was enabled")

	run = cluster.Background(t, cluster.Quorumctl(t), []string{"--endpoints", c.Endpoints()[0], "--user", "root:pw", "backup", "run", "--to", folder})
	run.AwaitLine("is up to date", patience)
	if r := ctl(t, c, 0, "backup", "status", folder); strings.Contains(r.Stdout, "INCOMPLETE") {
		t.Errorf("after the backup was continued:\n%s", r.Stdout)
	}
}

// TestUsersWithoutKeys: saving a change of users does not download the store from QuorumKV.
func TestUsersWithoutKeys(t *testing.T) {
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	put(t, c, "large", strings.Repeat("v", 1<<20))
	run := follow(t, c, folder)
	run.AwaitLine("is up to date", patience)
	asRoot(t, c, 0, "role add reader")
	line, _ := c.Nodes[0].AwaitLogs("snapshot sent to a client", 2, patience)
	var logged struct{ Bytes int }
	if err := json.Unmarshal([]byte(line), &logged); err != nil || logged.Bytes == 0 || logged.Bytes > 100_000 {
		t.Errorf("the second snapshot: %s, %v", line, err)
	}
	stop(t, run, unix.SIGTERM)
	expectText(t, ctl(t, c, 0, "snapshot", "restore", folder, "--data-dir", t.TempDir()).Stdout, "1 key,", "1 role")
}

func TestSinceSeesUsers(t *testing.T) { sources(t, testSinceSeesUsers) }

func testSinceSeesUsers(t *testing.T, server cluster.Program) {
	c, file := single(t, server), filepath.Join(t.TempDir(), "backup.db")
	addRoot(t, c)
	for _, change := range []string{"user add eve:pw", "auth enable", "user delete eve", "auth disable"} {
		asRoot(t, c, 0, "snapshot save "+file)
		asRoot(t, c, 0, "snapshot since "+file)
		asRoot(t, c, 0, change)
		if r := asRoot(t, c, 1, "snapshot since "+file); !strings.Contains(r.Stdout, "users, roles") || strings.Contains(r.Stdout, "Nothing") {
			t.Errorf("after %s:\n%s", change, r.Stdout)
		}
	}
}
