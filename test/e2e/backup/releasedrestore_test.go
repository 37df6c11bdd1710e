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

const release040 = "7115c3f4"

// forEachRelease runs a test with a sample of the releases from 0.1.0 on, in parallel.
func forEachRelease(t *testing.T, test func(*testing.T, cluster.Release)) {
	t.Parallel()
	for _, commit := range cluster.SampleReleases("e3aa914e", "0fd1b59c", "f55bf04e", release040) {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			old, err := cluster.Released(commit)
			if errors.Is(err, cluster.ErrNoHistory) {
				t.Skip(err)
			}
			must(t, err)
			test(t, old)
		})
	}
}

// TestRestoreAgreesWithTheRelease restores each point of an encrypted chain with the release that wrote it, and with this build.
func TestRestoreAgreesWithTheRelease(t *testing.T) { forEachRelease(t, testRestoreAgrees) }

func testRestoreAgrees(t *testing.T, old cluster.Release) {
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
