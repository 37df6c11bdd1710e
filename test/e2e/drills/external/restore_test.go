package external

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func succeed(t *testing.T, program, format string, args ...any) {
	t.Helper()
	line := fmt.Sprintf(format, args...)
	if r := cluster.Run(t, program, strings.Fields(line), limit); r.Code != 0 {
		t.Fatalf("%s: exit code %d\n%s%s", line, r.Code, r.Stdout, r.Stderr)
	}
}

// restore replaces the data directories of a stopped cluster.
func restore(t *testing.T, c *cluster.Cluster, snapshot, flags string) {
	var peers []string
	for _, n := range c.Nodes {
		peers = append(peers, n.Name+"="+n.PeerURL())
		testkit.Must(t, os.RemoveAll(n.Dir))
	}
	line := fmt.Sprintf("snapshot restore %s --initial-cluster %s %s", snapshot, strings.Join(peers, ","), flags)
	if c.Program.IsEtcd() {
		for _, n := range c.Nodes {
			succeed(t, cluster.Etcdutl(t), "%s --data-dir %s --name %s --initial-advertise-peer-urls %s", line, n.Dir, n.Name, n.PeerURL())
		}
		return
	}
	restored := c.Nodes[0].Dir + ".restored"
	succeed(t, cluster.Quorumctl(t), "%s --data-dir %s", line, restored)
	for _, n := range c.Nodes {
		testkit.Must(t, os.Rename(filepath.Join(restored, n.Name), n.Dir))
	}
}

// A restore loses acknowledged writes. QuorumKV gives the restored cluster a new ID, and etcd the same one.
func TestRestoreDuringObservation(t *testing.T) {
	for name, c := range map[string]struct {
		etcd, raised bool
		flags        string
	}{
		"raised revision":       {raised: true},
		"exact revisions":       {flags: "--exact-revisions"},
		"etcd, raised revision": {etcd: true, raised: true, flags: "--bump-revision 1000000 --mark-compacted"},
		"etcd, exact revisions": {etcd: true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.etcd || !c.raised {
				long(t)
			} else {
				t.Parallel()
			}
			program := cluster.QuorumKV
			if c.etcd {
				program = cluster.Etcd
			}
			members := started(t, cluster.Config{InMemory: true, Program: program(t), Token: "etcd-cluster"}) // etcdutl's default
			snapshot := filepath.Join(t.TempDir(), "snapshot.db")
			d := observe(t, members, "")
			succeed(t, cluster.Quorumctl(t), "snapshot save %s --endpoints %s", snapshot, members.Nodes[0].ClientAddr)
			awaitWrites(t, members.Client(), 120) // the last of them may not be acknowledged
			members.KillAll()
			d.AwaitLine("writes pause", limit)
			d.pressEnter()
			restore(t, members, snapshot, c.flags)
			members.StartAll()

			r := d.ends(1)
			if r.Figures.WritesLost < 100 || r.Figures.LostPeriod == 0 || r.Figures.NotChecked {
				t.Errorf("lost writes are not reported: %+v", r.Figures)
			}
			if isNoted := strings.Contains(strings.Join(r.Notes, "\n"), "The cluster ID changed"); isNoted == c.etcd {
				t.Errorf("notes: %q", r.Notes)
			}
			for _, v := range r.Violations {
				if v.Promise == check.OneLeader {
					t.Errorf("the leaders of two clusters were compared: %s", v.Text)
				}
			}
			again := cluster.Run(t, cluster.Quorumctl(t), []string{"drill", "check", filepath.Join(d.dir, "report")}, limit)
			if strings.Contains(again.Stdout, "both leader") || again.Code > 1 {
				t.Errorf("drill check: exit code %d\n%s%s", again.Code, again.Stdout, again.Stderr)
			}
		})
	}
}

// Each watcher of a stopped member finds its next revision compacted, but another watcher has received that revision.
func TestCompactionsDuringRollingRestart(t *testing.T) {
	for name, program := range map[string]func(cluster.T) cluster.Program{"quorumkv": cluster.QuorumKV, "etcd": cluster.Etcd} {
		t.Run(name, func(t *testing.T) {
			long(t)
			c := started(t, cluster.Config{InMemory: true, Program: program(t)})
			d := observe(t, c, "")
			for i, n := range c.Nodes {
				n.Kill()
				other := c.Client((i + 1) % len(c.Nodes))
				_, err := other.Compact(t.Context(), awaitWrites(t, other, 50))
				testkit.Must(t, err)
				n.Start()
				d.AwaitLines("all members serve again", i+1, limit)
			}
			d.pressEnter()
			d.ends(0, "writes lost: 0", "taken from a watcher")
		})
	}
}
