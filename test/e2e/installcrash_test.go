package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestCrashDuringInstallAcrossBuilds kills a follower at each stage of a snapshot's installation, and restarts it with the other build.
// The other members run that other build too, so it is also the one that sends the snapshot.
func TestCrashDuringInstallAcrossBuilds(t *testing.T) {
	testkit.SkipIfShort(t, "it needs an earlier release")
	t.Parallel()
	old, current := previousRelease(t).Server, cluster.QuorumKV(t)
	t.Run("upgrade", func(t *testing.T) { testCrashDuringInstall(t, old, current) })
	t.Run("rollback", func(t *testing.T) { testCrashDuringInstall(t, current, old) })
}

func testCrashDuringInstall(t *testing.T, crashing, restarted cluster.Program) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Program: restarted, Flags: []string{"--snapshot-count=25", "--snapshot-catchup-entries=50"}})
	for i, stage := range []string{"staged", "WAL reset", "switched"} {
		follower := c.Followers()[0]
		n := c.Nodes[follower]
		leaveBehind(t, c, follower)
		putCompressible(t, c, stage)

		// A new state file is named in CURRENT.tmp when it is complete. Then the WAL is reset, and that file is renamed to CURRENT.
		current, switching := filepath.Join(n.Dir, "state", "CURRENT"), false
		nominated := func() bool { _, err := os.Stat(current + ".tmp"); return err == nil }
		n.Use(crashing)
		err := n.RunUntilCrash(func(call cluster.FileCall) bool {
			switching = switching || filepath.Base(call.RenameTo) == "CURRENT"
			switch stage {
			case "staged":
				return nominated()
			case "WAL reset":
				return switching
			default:
				return switching && !nominated()
			}
		})
		if errors.Is(err, cluster.ErrNoSeccomp) {
			t.Skip(err)
		}
		testkit.Must(t, err)
		if switched := stage == "switched"; nominated() == switched || len(match(t, n, "state", "*", "db")) < 2 {
			t.Fatalf("%s: the crash came at another point; the state directory has %v", stage, match(t, n, "state", "*"))
		}

		n.Use(restarted)
		n.Restart()
		expectCompressible(t, c, i+1)
		finishes := stage != "staged"
		if installed, _ := n.Metric("quorumkv_snapshots_installed_total"); finishes != (installed == 0) {
			t.Errorf("%s: %s installed %v snapshots after its restart", stage, n.Name, installed)
		}
		expectInstallCleanedUp(t, n, stage)
	}
}

// expectInstallCleanedUp checks that a member has not taken an interrupted installation for corruption, and removes its files.
func expectInstallCleanedUp(t *testing.T, n *cluster.Node, stage string) {
	t.Helper()
	for _, name := range []string{"quorumkv_repairs_total", "quorumkv_damaged"} {
		if value, ok := n.Metric(name); !ok || value != 0 {
			t.Errorf("%s: %s is %v (exported: %t), want 0", stage, name, value, ok)
		}
	}
	testkit.Eventually(t, stage+": the files of the interrupted installation are removed", func() bool {
		files, _ := filepath.Glob(filepath.Join(n.Dir, "snap", "*"))
		return len(files) == 0 && len(match(t, n, "state", "*", "db")) == 1
	})
}
