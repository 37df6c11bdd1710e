package backup

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func expectText(t *testing.T, got string, want ...string) {
	t.Helper()
	for _, pattern := range want {
		if !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("no match for %q in:\n%s", pattern, got)
		}
	}
}

// TestGapsAreReported restores times at which the backup was not running.
func TestGapsAreReported(t *testing.T) {
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	restore := func(from string, flags ...string) cluster.Result {
		t.Helper()
		return ctl(t, c, 0, append([]string{"snapshot", "restore", from, "--data-dir", filepath.Join(t.TempDir(), "d")}, flags...)...)
	}
	now := func() string { // the backup keeps milliseconds
		time.Sleep(2 * time.Millisecond)
		defer time.Sleep(2 * time.Millisecond)
		return time.Now().Format(time.RFC3339Nano)
	}
	catchUp := func() *cluster.Command {
		run := follow(t, c, folder)
		run.AwaitLine("is up to date", patience)
		return run
	}
	put(t, c, "k", "v")
	run := catchUp()
	followed := now()
	stop(t, run, unix.SIGTERM)

	lease, err := c.Client().Grant(t.Context(), 3000)
	if err != nil {
		t.Fatal(err)
	}
	put(t, c, "gap", "v", clientv3.WithLease(lease.ID)) // revision 3
	inGap := now()
	if _, err := c.Client().Revoke(t.Context(), lease.ID); err != nil {
		t.Fatal(err)
	}
	stop(t, catchUp(), unix.SIGTERM)

	put(t, c, "compacted", "1")
	betweenChains := now()
	put(t, c, "compacted", "2")
	if _, err := c.Client().Compact(t.Context(), c.Revision(0)); err != nil {
		t.Fatal(err)
	}
	stop(t, catchUp(), unix.SIGTERM)

	if r := restore(folder, "--time", followed); r.Stderr != "" {
		t.Errorf("a time that the backup covers:\n%s", r.Stderr)
	}
	refusal := func(at string) string {
		t.Helper()
		return ctl(t, c, 1, "snapshot", "restore", folder, "--data-dir", t.TempDir(), "--time", at).Stderr
	}
	expectText(t, refusal(inGap), "in a gap", "revisions 3 to 4", "--revision 2 ", "with your other flags")
	expectText(t, refusal(betweenChains), "after the end of", "has a gap until")
	expectText(t, refusal(now()), "after the end of")
	localTime := time.Now().UTC().Add(2 * time.Hour).Format(time.DateTime)
	expectText(t, refusal(localTime), "in the future", "without a zone is in UTC")
	chains, _ := filepath.Glob(filepath.Join(folder, "2*"))
	r := restore(chains[0], "--revision", "3")
	expectText(t, r.Stderr, "TTL of 1 lease with keys is unknown")
	expectText(t, r.Stdout, `snapshot +restored up to +new cluster\nrevision +2 +3 +\d+`)
	if r := restore(chains[0]); r.Stderr != "" {
		t.Errorf("the lease has no keys any more:\n%s", r.Stderr)
	}
	expectText(t, ctl(t, c, 0, "backup", "status", folder).Stdout, "GAP: .* revisions 3 to 4", "GAP: .* no chain covers")
}

// TestChainWithLateJournal continues a chain of a build that wrote no journal, and restores a time before and a time after that.
func TestChainWithLateJournal(t *testing.T) {
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	restore := func(code int, at time.Time) cluster.Result {
		t.Helper()
		return ctl(t, c, code, "snapshot", "restore", folder, "--data-dir", t.TempDir(), "--time", at.Format(time.RFC3339Nano))
	}
	put(t, c, "k", "1")
	run := follow(t, c, folder)
	run.AwaitLine("is up to date", patience)
	asRoot(t, c, 0, "role add before")
	put(t, c, "k", "2")
	early := awaitComplete(t, folder)
	stop(t, run, unix.SIGTERM)
	journals, _ := filepath.Glob(filepath.Join(folder, "*", "*.journal"))
	must(t, os.Remove(journals[0]))
	expectText(t, ctl(t, c, 1, "backup", "status", folder).Stdout, "DAMAGED: .* journal is missing")
	must(t, os.Remove(filepath.Join(filepath.Dir(journals[0]), "origin"))) // those builds wrote none
	put(t, c, "k", "3")
	run = follow(t, c, folder)
	run.AwaitLine("is up to date", patience)
	late := time.Now()
	awaitComplete(t, folder)
	stop(t, run, unix.SIGTERM)

	expectText(t, ctl(t, c, 0, "backup", "status", folder).Stdout, "GAP: .* did not record gaps.* revisions 3 to 4")
	expectText(t, restore(1, early).Stderr, "does not record gaps", "--revision 3 ")
	r := ctl(t, c, 0, "snapshot", "restore", filepath.Dir(journals[0]), "--data-dir", t.TempDir(), "--revision", "3")
	expectText(t, r.Stdout, "all revisions up to 3 were restored; the backup received the last one at", "1 role")
	expectText(t, r.Stderr, "included, because restored keys may have been written after it")
	expectText(t, restore(0, late).Stdout, "users and roles are as of "+late.UTC().Format("2006-01-02 15:04:05.000"))
}

// TestWipedSource follows a member that lost its directory and starts again with the same cluster ID.
func TestWipedSource(t *testing.T) {
	c, folder := single(t, cluster.QuorumKV(t)), filepath.Join(t.TempDir(), "backups")
	put(t, c, "k", "v")
	run := follow(t, c, folder)
	run.AwaitLine("is up to date", patience)
	c.Nodes[0].Kill()
	c.Nodes[0].Wipe()
	c.StartAll()
	run.AwaitLines("is up to date", 2, 2*patience)
	stop(t, run, unix.SIGTERM)
	expectText(t, strings.Join(run.Lines(), "\n"), "Warning: .* lacks history")

	chains, _ := filepath.Glob(filepath.Join(folder, "2*"))
	expectText(t, ctl(t, c, 1, "backup", "status", folder).Stdout, "CONFLICT")
	dir := filepath.Join(t.TempDir(), "d")
	expectText(t, ctl(t, c, 1, "snapshot", "restore", folder, "--data-dir", dir).Stderr, "2 histories", regexp.QuoteMeta(chains[0]))
	expectText(t, ctl(t, c, 0, "snapshot", "restore", chains[0], "--data-dir", dir).Stdout, "1 key,")
}
