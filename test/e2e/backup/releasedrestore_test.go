package backup

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// previousRelease returns the programs of the previous release, or skips the test if the checkout lacks its commit.
func previousRelease(t *testing.T) cluster.Release {
	t.Helper()
	old, err := cluster.Released(cluster.PreviousRelease)
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	}
	must(t, err)
	return old
}

// TestRestoreAgreesWithTheRelease restores each point of an encrypted chain with the previous release, which wrote it, and with this build.
func TestRestoreAgreesWithTheRelease(t *testing.T) {
	t.Parallel()
	old := previousRelease(t)
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	recipient, identity := newKey(t)
	put(t, c, "first", "v")
	run := cluster.Background(t, old.Quorumctl, []string{"--endpoints", c.Endpoints()[0], "backup", "run", "--to", folder,
		"--recipient", recipient, "--interval", "1s"})
	run.AwaitLine("is up to date", patience)
	limits := []string{"--exact-revisions=false"} // the newest state
	for i := range 4 {
		put(t, c, fmt.Sprint("key", i), "v")
		limits = append(limits, "--time="+time.Now().Format(time.RFC3339Nano), fmt.Sprint("--revision=", c.Revision(0)))
		asRoot(t, c, 0, fmt.Sprint("role add r", i))
		newHost(t, nil).awaitComplete(folder) // each change gets segments of its own
	}
	stop(t, run, unix.SIGTERM)
	chains, _ := filepath.Glob(filepath.Join(folder, "2*"))

	type outcome struct {
		Keys, Roles, LiveBytes int
		Warnings               []string
		Snapshot               map[string]any
		Chain                  struct{ LastRevision, NextRevision int64 }
	}
	for _, limit := range limits {
		var got [2]outcome
		for i, program := range []string{old.Quorumctl, cluster.Quorumctl(t)} {
			args := []string{"snapshot", "restore", chains[0], limit, "--identity", identity, "--data-dir", t.TempDir(), "-w", "json"}
			decode(t, cluster.Run(t, program, args, patience), &got[i])
		}
		if !reflect.DeepEqual(got[0], got[1]) || got[0].Keys == 0 {
			t.Errorf("%s:\nthe release: %+v\nthis build:  %+v", limit, got[0], got[1])
		}
	}
}
