package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestRecordAuthFixtures writes the directory of a commit in [authFixtures], with the programs of that commit.
func TestRecordAuthFixtures(t *testing.T) {
	old := releaseToRecord(t)
	dir, backups := filepath.Join(authFixtures, *record), t.TempDir()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	c := newGrownCluster(t, old.Server)
	c.Nodes[0].Restart()
	writeFixtureKeys(t, c.Client(0), "alone")
	c.StartAll()
	awaitVoters(t, c, 3)
	replaced := c.Nodes[2]
	replaced.Kill()
	replaced.Wipe()
	replaced.Set("--replace=true")
	replaced.Restart()
	awaitVoters(t, c, 3)

	// The continuous backups of c4c9b72 have users only as of their snapshot, so the users come first.
	addFixtureUsers(t, c, old.Quorumctl)
	if _, err := c.Client().Compact(t.Context(), c.Revision(0)-2, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	c.StopAll() // the state files have everything so far
	c.StartAll()

	continuous, snapshot := filepath.Join(backups, "continuous"), filepath.Join(backups, "snapshot.db")
	backup := cluster.Background(t, old.Quorumctl, append(asFixtureRoot(c), "backup", "run", "--to", continuous))
	awaitBackup := func() {
		newest := fmt.Sprintf(" to %d ", c.Revision(0))
		testkit.Eventually(t, "the backup has the newest revision", func() bool {
			r := cluster.Run(t, old.Quorumctl, []string{"backup", "status", continuous}, time.Minute)
			return r.Code == 0 && strings.Contains(r.Stdout, newest)
		})
	}
	awaitBackup()
	writeFixtureKeys(t, c.Client(), "grown")
	awaitBackup()
	backup.Signal(unix.SIGTERM)
	backup.AwaitExit(time.Minute)
	mustRun(t, old.Quorumctl, append(asFixtureRoot(c), "snapshot", "save", snapshot)...)
	pack(t, backups, filepath.Join(dir, "backups.tar.gz"))

	write("data.txt", restorableData(t, c, 0))
	write("cluster.txt", contents(t, c, 0))
	c.KillAll() // the WALs have the rest
	pack(t, filepath.Dir(c.Nodes[0].Dir), filepath.Join(dir, "cluster.tar.gz"))

	restored := restoreFixture(t, old, snapshot)
	write("restored.txt", contents(t, restored, 0))
	restored.KillAll()
	pack(t, filepath.Dir(restored.Nodes[0].Dir), filepath.Join(dir, "restored.tar.gz"))
}

// writeFixtureKeys puts, overwrites and deletes keys, and attaches one to a lease.
func writeFixtureKeys(t *testing.T, client *clientv3.Client, round string) {
	t.Helper()
	for _, key := range []string{"app/" + round, "shared/" + round, "shared/overwritten", "deleted"} {
		fixturePut(t, client, key)
	}
	if _, err := client.Delete(t.Context(), "deleted"); err != nil {
		t.Fatal(err)
	}
	lease, err := client.Grant(t.Context(), 1_000_000)
	if err != nil {
		t.Fatal(err)
	}
	fixturePut(t, client, "app/leased/"+round, clientv3.WithLease(lease.ID))
}

// addFixtureUsers adds the users and roles that checkFixtureAccess expects, and enables authentication.
func addFixtureUsers(t *testing.T, c *cluster.Cluster, quorumctl string) {
	t.Helper()
	for _, command := range []string{
		"user add root:PASSWORD", "user grant-role root root", "user add ann:PASSWORD", "user add fired:PASSWORD", "user add backup --no-password",
		"role add app", "role grant-permission app readwrite app/ --prefix", "role grant-permission app read shared/ --prefix",
		"user grant-role ann app", "user grant-role fired app", "user grant-role backup root", "auth enable", "user delete fired",
	} {
		mustRun(t, quorumctl, append(asFixtureRoot(c), strings.Fields(strings.ReplaceAll(command, "PASSWORD", fixturePassword))...)...)
	}
}
