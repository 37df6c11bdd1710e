package external

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/powercut"
)

// awaitWrites returns the revision after so many further changes to the checked keys of a drill.
func awaitWrites(t *testing.T, client *clientv3.Client, count int) int64 {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for r := range client.Watch(ctx, "", clientv3.WithPrefix()) {
		if count -= len(slices.DeleteFunc(r.Events, func(e *clientv3.Event) bool { return !strings.Contains(string(e.Kv.Key), "/k") })); count <= 0 {
			return r.Header.Revision
		}
	}
	t.Fatal("the drill does not write")
	return 0
}

func TestPowerCut(t *testing.T) {
	long(t)
	for name, honest := range map[string]bool{"honest disks": true, "ignored flushes": false} {
		t.Run(name, func(t *testing.T) {
			c := cluster.New(t, cluster.Config{})
			var disks []*powercut.Disk
			for _, n := range c.Nodes {
				disks = append(disks, powercut.New(t, n.Dir, "ext4"))
			}
			t.Cleanup(c.KillAll)
			c.StartAll()
			c.AwaitHealthy()
			d := observe(t, c, "")
			for i := 0; i < len(disks) && !honest; i++ {
				disks[i].IgnoreFlushes()
			}
			awaitWrites(t, c.Client(), 100)
			c.KillAll()
			for _, disk := range disks {
				disk.Cut()
			}
			d.AwaitLine("writes pause", limit)
			d.pressEnter()
			if honest { // longer than a lease of the load may be late without a fault
				d.AwaitLines("] 0 writes/s", 5, limit)
			}
			c.StartAll()
			if honest {
				d.ends(0, "12 of 12 guarantees held", "writes lost: 0", "n3 does not respond", "client with all endpoints")
			} else if r := d.ends(1, "VIOLATED", "writes were lost"); r.Figures.WritesLost < 90 {
				t.Errorf("%d writes are reported as lost, want about 100", r.Figures.WritesLost)
			}
		})
	}
}

// The copies are older than the drill, so the store goes back behind the drill's first revision.
func TestOlderCopies(t *testing.T) {
	long(t)
	c, copies := started(t, cluster.Config{InMemory: true, Flags: []string{"--disk-ballast-bytes=0"}}), t.TempDir()
	c.StopAll()
	for _, n := range c.Nodes {
		testkit.Must(t, os.CopyFS(filepath.Join(copies, n.Name), os.DirFS(n.Dir)))
	}
	c.StartAll()
	c.AwaitHealthy()
	for range 100 {
		_, err := c.Client().Put(t.Context(), "application", "")
		testkit.Must(t, err)
	}
	d := observe(t, c, "")
	awaitWrites(t, c.Client(), 50)
	c.KillAll()
	for _, n := range c.Nodes {
		testkit.Must(t, os.RemoveAll(n.Dir))
		testkit.Must(t, os.CopyFS(n.Dir, os.DirFS(filepath.Join(copies, n.Name))))
	}
	c.StartAll()
	if r := d.ends(1, "VIOLATED", "writes were lost"); r.Figures.WritesLost < 40 {
		t.Errorf("%d writes are reported as lost, want at least 40", r.Figures.WritesLost)
	}
}

// The watcher of the stopped member finds its next revision compacted.
func TestCompactionWhileMemberIsDown(t *testing.T) {
	t.Parallel()
	c := started(t, cluster.Config{InMemory: true})
	d := observe(t, c, "")
	c.Nodes[0].Kill()
	d.AwaitLine("n1 does not respond", limit)
	_, err := c.Client(1).Compact(t.Context(), awaitWrites(t, c.Client(1), 50))
	testkit.Must(t, err)
	d.pressEnter()
	c.Nodes[0].Start()
	d.ends(0, "12 of 12 guarantees held", "taken from a watcher") // so every watcher has received the last event
}

func TestMembersNeverReturn(t *testing.T) {
	long(t)
	for down, want := range map[int][]string{
		1: {"MISSED", "writes lost: 0", "members that did not recover  1", "n1 did not serve requests"},
		2: {"MISSED", "writes lost: not checked", "unknown whether writes were lost"},
	} {
		c := started(t, cluster.Config{InMemory: true})
		d := observe(t, c, "--recovery-timeout 10s")
		for _, n := range c.Nodes[:down] {
			n.Kill()
		}
		d.AwaitLine("n1 does not respond", limit)
		d.pressEnter()
		if r := d.ends(1, want...); r.Checks[0].NotChecked != (down == 2) {
			t.Errorf("with %d members down: %+v", down, r.Checks[0])
		}
	}
}

// The login tokens expire while no member runs.
func TestOutageWithExpiringTokens(t *testing.T) {
	long(t)
	key := filepath.Join(t.TempDir(), "key")
	testkit.Must(t, os.WriteFile(key, []byte(strings.Repeat("k", 32)), 0o600))
	c := started(t, cluster.Config{InMemory: true, User: "root", Password: "secret",
		Flags: []string{"--bcrypt-cost=4", "--auth-token=jwt,sign-method=HS256,ttl=4s,priv-key=" + key}})
	for _, command := range []string{"user add root:secret", "user grant-role root root", "auth enable"} {
		if r := cluster.Run(t, cluster.Quorumctl(t), append(strings.Fields(command), "--endpoints", c.Endpoints()[0]), limit); r.Code != 0 {
			t.Fatal(r.Stderr)
		}
	}
	d := observe(t, c, "--user root:secret")
	c.KillAll()
	d.AwaitLines("] 0 writes/s", 2, limit)
	d.pressEnter()
	c.StartAll()
	d.ends(0, "12 of 12 guarantees held")
}

func TestQuota(t *testing.T) {
	long(t)
	c := started(t, cluster.Config{InMemory: true, Flags: []string{"--quota-backend-bytes=16777216", "--enable-drills", "--drills-token=of-the-tests"}})
	d := observe(t, c, "")
	for range 25 { // 78 %
		_, err := c.Client().Put(t.Context(), "application", strings.Repeat("x", 512<<10))
		testkit.Must(t, err)
	}
	d.ends(1, "ABORTED", "80 % of the quota")
	start(t, c, "quorumctl drill observe").ends(2, "80 % of the quota")
	start(t, c, "quorumctl drill failover --drills-token of-the-tests").ends(2, "80 % of the quota")
}
