package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestUpgradeAndRollbackUnderDrill upgrades a cluster of the previous release and rolls it back, one member at a time and the leader last,
// while `quorumctl drill observe` checks every guarantee.
func TestUpgradeAndRollbackUnderDrill(t *testing.T) {
	t.Parallel()
	old := previousRelease(t)
	c := cluster.Start(t, cluster.Config{Program: old.Server})
	c.AwaitHealthy()
	dir := t.TempDir()
	drill := cluster.Background(t, "sh", []string{"-ec", `cd "$0"; mkfifo input; exec "$@" <>input`, dir, quorumctlPath(t),
		"drill", "observe", "--duration=10m", "--clients=2", "--report=report", "--endpoints=" + strings.Join(c.Endpoints(), ",")})
	drill.AwaitLine("press Enter", testkit.Timeout)

	awaitLoad := func(member int) {
		from := c.Revision(member)
		testkit.Eventually(t, "the drill writes", func() bool {
			r, err := c.Client(member).Get(t.Context(), "any", clientv3.WithSerializable())
			return err == nil && r.Header.Revision >= from+100
		})
	}
	awaitLoad(0)
	for _, program := range []cluster.Program{cluster.QuorumKV(t), old.Server} {
		for _, i := range append(c.Followers(), c.Leader()) {
			n := c.Nodes[i]
			awaitOutput(t, c.Endpoints(), "status --can-stop "+n.Name, 0, "")
			n.Stop()
			n.Use(program)
			n.Restart()
			awaitLoad(i)
		}
	}

	write(t, filepath.Join(dir, "input"), "\n")
	code, output := drill.AwaitExit(3 * testkit.Timeout)
	if t.Log(output); code != 0 || !strings.Contains(output, "12 of 12 guarantees held") || !strings.Contains(output, "writes lost: 0") {
		t.Fatalf("the drill has exited with code %d, want 0, all guarantees and no lost write", code)
	}
}
