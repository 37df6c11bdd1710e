package backup

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestRestoredRevisions restores one file twice, and then a cluster that has the 16-digit revisions of earlier builds.
func TestRestoredRevisions(t *testing.T) {
	dir := t.TempDir()
	file, folder := filepath.Join(dir, "backup.db"), filepath.Join(dir, "backups")
	backUp := func(c *cluster.Cluster) (issued int64) {
		put(t, c, "k", "v")
		ctl(t, c, 0, "snapshot", "save", file)
		run := follow(t, c, folder)
		run.AwaitLine("is up to date", patience)
		stop(t, run, unix.SIGTERM)
		put(t, c, "lost", "v")
		return c.Revision(0)
	}
	issued := backUp(single(t, cluster.QuorumKV(t)))
	firstChain, _ := filepath.Glob(filepath.Join(folder, "2*"))
	for range 2 {
		c, r := restoreAndStart(t, file)
		if revision := c.Revision(0); revision <= issued || revision >= 1e14 || r.Stderr != "" {
			t.Fatalf("revision %d after %d\n%s", revision, issued, r.Stderr)
		}
		put(t, c, "lost", "v")
		issued = c.Revision(0)
	}

	long, _ := restoreAndStart(t, file, "--bump-revision", strconv.FormatInt(time.Now().Unix()*1e6, 10))
	issued = backUp(long)
	// The first chain is from before the long revisions, but its folder shows them.
	for _, from := range []string{file, firstChain[0]} {
		c, r := restoreAndStart(t, from)
		expectText(t, r.Stderr, "more than 14 digits")
		if revision := c.Revision(0); revision <= issued {
			t.Errorf("%s: revision %d after %d", from, revision, issued)
		}
		put(t, c, "k", "again")
		issued = c.Revision(0)
	}

	// Chains that are moved to the subfolder old, as `backup status` advises, still count in both directions.
	chains, _ := filepath.Glob(filepath.Join(folder, "2*"))
	old := filepath.Join(folder, "old")
	if err := os.Mkdir(old, 0o700); err != nil {
		t.Fatal(err)
	}
	for i, from := range []string{old, folder} {
		moved := filepath.Join(old, filepath.Base(chains[i]))
		if err := os.Rename(chains[i], moved); err != nil {
			t.Fatal(err)
		}
		if c, _ := restoreAndStart(t, from); c.Revision(0) <= issued {
			t.Errorf("%s: revision %d after %d", from, c.Revision(0), issued)
		}
		if err := os.Rename(moved, chains[i]); err != nil {
			t.Fatal(err)
		}
	}
}
