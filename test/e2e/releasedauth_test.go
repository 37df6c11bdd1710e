package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// authFixtures has a directory for each recorded commit, with what that build wrote for a cluster that grew from one member to three, had
// one replaced, and has authentication enabled:
//
//	cluster.tar.gz, cluster.txt     the data directories after SIGKILL, and their contents
//	backups.tar.gz                  snapshot.db and the continuous backup of that cluster
//	restored.tar.gz, restored.txt   the directory that a default restore made of the snapshot, and its contents
//	data.txt                        the keys, leases, users and roles that all of them have
//
// TestRecordAuthFixtures writes them.
const authFixtures = releasedDirs + "/auth"

const fixturePassword = "fixture-password"

// fixtureDirs returns the matches of a pattern, of which there must be at least one.
func fixtureDirs(t *testing.T, pattern string) []string {
	t.Helper()
	dirs, err := filepath.Glob(pattern)
	if err != nil || len(dirs) == 0 {
		t.Fatalf("no fixture matches %s: %v", pattern, err)
	}
	return dirs
}

// forAuthFixtures runs a test on the directory of each recorded commit.
func forAuthFixtures(t *testing.T, test func(t *testing.T, dir string)) {
	t.Parallel()
	onlyQuorumKV(t)
	for _, dir := range fixtureDirs(t, authFixtures+"/*") {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			t.Parallel()
			test(t, dir)
		})
	}
}

// TestReleasedGrownCluster opens the data directories with the flags that their members last ran with.
func TestReleasedGrownCluster(t *testing.T) {
	forAuthFixtures(t, func(t *testing.T, dir string) {
		c := newGrownCluster(t, cluster.Program{})
		c.Nodes[2].Set("--replace=true")
		unpack(t, filepath.Join(dir, "cluster.tar.gz"), filepath.Dir(c.Nodes[0].Dir))
		for range 2 {
			c.StartAll()
			for i := range c.Nodes {
				matchFixture(t, dir, "cluster.txt", contents(t, c, i))
				matchFixture(t, dir, "data.txt", restorableData(t, c, i))
			}
			c.KillAll()
		}
		c.StartAll()
		awaitVoters(t, c, 3)
		checkFixtureAccess(t, c)
		c.Nodes[0].Kill() // the members that joined form a quorum by themselves
		c.Leader()
		fixturePut(t, c.Client(1, 2), "later")
		c.StartAll()
		c.AwaitEqual()
	})
}

func TestReleasedBackupsWithUsers(t *testing.T) {
	forAuthFixtures(t, func(t *testing.T, dir string) {
		backups := t.TempDir()
		unpack(t, filepath.Join(dir, "backups.tar.gz"), backups)
		for _, name := range []string{"snapshot.db", "continuous"} {
			t.Run(name, func(t *testing.T) {
				c := restoreFixture(t, cluster.Release{Quorumctl: quorumctlPath(t)}, filepath.Join(backups, name))
				matchFixture(t, dir, "data.txt", restorableData(t, c, 0))
				checkFixtureAccess(t, c)
			})
		}
	})
}

// TestReleasedRestoredDirectory: a cluster that an earlier build has restored keeps working, and a restore of it starts above all its
// revisions. The revisions of c4c9b72 have 16 digits.
func TestReleasedRestoredDirectory(t *testing.T) {
	forAuthFixtures(t, func(t *testing.T, dir string) {
		c := newAuthCluster(t, cluster.Program{})
		unpack(t, filepath.Join(dir, "restored.tar.gz"), filepath.Dir(c.Nodes[0].Dir))
		c.StartAll()
		matchFixture(t, dir, "restored.txt", contents(t, c, 0))
		matchFixture(t, dir, "data.txt", restorableData(t, c, 0))

		first := c.Revision(0)
		fixturePut(t, c.Client(), "later")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if r := <-c.Client().Watch(ctx, "later", clientv3.WithRev(first)); len(r.Events) != 1 || r.Events[0].Kv.ModRevision != first+1 {
			t.Errorf("a watch from the first revision %d: %v, %v", first, r.Events, r.Err())
		}
		checkFixtureAccess(t, c)

		saved, snapshot := restorableData(t, c, 0), filepath.Join(t.TempDir(), "again.db")
		offlineTool(t, 0, append(asFixtureRoot(c), "snapshot", "save", snapshot)...)
		fixturePut(t, c.Client(), "lost")
		newest := c.Revision(0)
		again := restoreFixture(t, cluster.Release{Quorumctl: quorumctlPath(t)}, snapshot)
		if got := again.Revision(0); got <= newest {
			t.Errorf("the second restore starts at revision %d, and the old cluster has reached %d", got, newest)
		}
		if diff := cmp.Diff(saved, restorableData(t, again, 0)); diff != "" {
			t.Errorf("after the second restore: -want +got\n%s", diff)
		}
	})
}

// newAuthCluster lays out one member, which the harness accesses as root. The zero program is the current build.
func newAuthCluster(t *testing.T, program cluster.Program) *cluster.Cluster {
	return cluster.New(t, cluster.Config{Nodes: 1, Movable: true, Program: program, User: "root", Password: fixturePassword})
}

// newGrownCluster lays out one member, and two that join it.
func newGrownCluster(t *testing.T, program cluster.Program) *cluster.Cluster {
	c := newAuthCluster(t, program)
	for range 2 {
		c.Add("--join=" + c.Nodes[0].ClientURL())
	}
	return c
}

func asFixtureRoot(c *cluster.Cluster) []string {
	return []string{"--endpoints=" + c.Nodes[0].ClientURL(), "--user=root:" + fixturePassword, "--dial-timeout=30s"}
}

// restoreFixture restores a backup with default flags into a cluster of one member, and starts it.
func restoreFixture(t *testing.T, programs cluster.Release, backup string) *cluster.Cluster {
	t.Helper()
	c := newAuthCluster(t, programs.Server)
	c.Nodes[0].Wipe()
	mustRun(t, programs.Quorumctl, "snapshot", "restore", backup, "--data-dir", c.Nodes[0].Dir, initialCluster(t, c))
	c.StartAll()
	return c
}

func mustRun(t *testing.T, program string, args ...string) {
	t.Helper()
	if r := cluster.Run(t, program, args, time.Minute); r.Code != 0 || r.TimedOut {
		t.Fatalf("%s: exit code %d\n%s%s", strings.Join(args, " "), r.Code, r.Stdout, r.Stderr)
	}
}

func fixturePut(t *testing.T, client *clientv3.Client, key string, options ...clientv3.OpOption) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := client.Put(ctx, key, "value of "+key, options...); err != nil {
		t.Fatalf("put %s: %v", key, err)
	}
}

func matchFixture(t *testing.T, dir, name, got string) {
	t.Helper()
	want, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s: -want +got\n%s", name, diff)
	}
}

// restorableData describes what a restore has to keep: keys with their leases, users, roles, and whether authentication is enabled.
func restorableData(t *testing.T, c *cluster.Cluster, node int) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	client := c.Client(node)
	status, err := client.AuthStatus(ctx)
	check(err)
	lines := []string{fmt.Sprintf("authentication enabled: %t", status.Enabled)}
	keys, err := client.Get(ctx, "", clientv3.WithFromKey())
	check(err)
	for _, kv := range keys.Kvs {
		line := fmt.Sprintf("key %q = %q, created %d, modified %d, version %d", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version)
		if kv.Lease != 0 {
			lease, err := client.TimeToLive(ctx, clientv3.LeaseID(kv.Lease))
			check(err)
			line += fmt.Sprintf(", lease %x of %d s", kv.Lease, lease.GrantedTTL)
		}
		lines = append(lines, line)
	}
	users, err := client.UserList(ctx)
	check(err)
	for _, name := range users.Users {
		user, err := client.UserGet(ctx, name)
		check(err)
		lines = append(lines, fmt.Sprintf("user %s has %v", name, user.Roles))
	}
	roles, err := client.RoleList(ctx)
	check(err)
	for _, name := range roles.Roles {
		role, err := client.RoleGet(ctx, name)
		check(err)
		line := "role " + name
		for _, p := range role.Perm {
			line += fmt.Sprintf(", %v from %q to %q", p.PermType, p.Key, p.RangeEnd)
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n") + "\n"
}

// checkFixtureAccess verifies that the recorded passwords and permissions are enforced.
func checkFixtureAccess(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, attempt := range []struct {
		user, key string
		want      error
	}{
		{"ann", "app/new", nil},
		{"ann", "shared/new", rpctypes.ErrPermissionDenied},
		{"fired", "app/new", rpctypes.ErrAuthFailed},
		{"", "app/new", rpctypes.ErrUserEmpty},
	} {
		client, err := cluster.NewUserClient(attempt.user, fixturePassword, c.Endpoints()...)
		if err == nil {
			_, err = client.Put(ctx, attempt.key, "")
			client.Close()
		}
		if rpctypes.Error(err) != attempt.want {
			t.Errorf("user %q puts %s: %v, want %v", attempt.user, attempt.key, err, attempt.want)
		}
	}
}
