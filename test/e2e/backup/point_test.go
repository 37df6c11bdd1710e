package backup

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// runHint runs the first match of a pattern's group in a shell, in a new directory, and returns its output.
func (h host) runHint(text, pattern string) string {
	h.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		h.t.Fatalf("no match for %q in:\n%s", pattern, text)
	}
	dir := h.t.TempDir()
	script := `cd "$1" && quorumctl() { "$0" "$@"; } && ` + match[1] + " && test ! -e X"
	r := cluster.Run(h.t, "env", h.with("sh", "-c", script, cluster.Quorumctl(h.t), dir).env, patience)
	if r.Code != 0 {
		h.t.Errorf("%s: exit code %d\n%s%s", match[1], r.Code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// TestPointOutOfReachIsRefused follows each hint through a shell, with a path that needs quotes.
func TestPointOutOfReachIsRefused(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, to archive.Destination, h host) {
		folder := filepath.Join(t.TempDir(), hostile)
		must(t, os.Mkdir(folder, 0o700))
		to.Store = objstore.NewDir(folder)
		o := overwrites{cluster: 1, began: someDay, keys: 2, seconds: 5, inSecond: 1}
		name, _ := o.write(t, to)
		refusal := func(from string, flags ...string) string {
			t.Helper()
			_, r := h.restore(from, flags...)
			if r.Code == 0 {
				t.Errorf("%s %v is restored", from, flags)
			}
			return r.Stderr
		}
		const restore = "run `([^`]*)`"
		h.restoreKeys(0, folder, timeFlag(o.timeAt(5)))
		expectText(t, h.runHint(refusal(folder, timeFlag(o.timeAt(5).Add(time.Millisecond))), restore), "all revisions up to 8 ")
		expectText(t, h.runHint(refusal(to.Store.Path(name), timeFlag(o.timeAt(-1))), restore), "all revisions up to 3 ")
		if got := shellWord(t, refusal(folder, "--revision=5"), "`quorumctl backup status ([^`]*)`"); got != folder {
			t.Errorf("a shell reads %q", got)
		}
		expectText(t, refusal(folder, "--time="), "--time is empty")
		expectText(t, refusal(to.Store.Path(name), "--revision=0"), "--revision is 0")

		later, _ := overwrites{cluster: 1, began: o.timeAt(60), keys: 20, seconds: 1, inSecond: 1}.write(t, to)
		must(t, os.WriteFile(to.Store.Path(path.Join(later, chain.CompleteName)), []byte("corrupt"), 0o600))
		expectText(t, h.runHint(refusal(folder), restore), "all revisions up to 8 ")
		must(t, os.RemoveAll(to.Store.Path(later)))

		for id := range uint64(2) { // two reinstallations
			overwrites{cluster: 2 + id, began: o.timeAt(100 * int(id+1)), keys: 1, seconds: 1, inSecond: 1}.write(t, to)
		}
		expectText(t, h.runHint(refusal(folder), restore), "all revisions up to 8 ")
		h.runHint(h.try("backup", "status", folder).Stdout, "delete them there: (.*)")
		expectText(t, h.restoreKeys(0, folder).Stdout, "1 key,")
	})
}

func TestRestoreQuotesItsNextSteps(t *testing.T) {
	t.Parallel()
	to, h, dir := plainDir(t), newHost(t, nil), filepath.Join(t.TempDir(), hostile)
	overwrites{cluster: 1, began: someDay, keys: 2, seconds: 1, inSecond: 1}.write(t, to)
	steps := h.run(0, "snapshot", "restore", to.Store.Path(""), "--data-dir", dir).Stdout
	for _, pattern := range []string{"chown -R USER (.*)", `quorumkv --data-dir (.*) \.\.\.`} {
		if got := shellWord(t, steps, pattern); got != dir {
			t.Errorf("%s: a shell reads %q", pattern, got)
		}
	}
	h.runHint(h.run(1, "snapshot", "status", dir).Stderr, "from it: (quorumctl recover .*)")

	occupied := t.TempDir()
	must(t, os.WriteFile(filepath.Join(occupied, "a\x1b[2J"), nil, 0o600))
	expectText(t, h.run(1, "snapshot", "restore", to.Store.Path(""), "--data-dir", occupied).Stderr, `contains a\\x1b\[2J`)
}

// TestRestoreWithoutRootIsRefused has a backup that saw authentication enabled, and ended before it had saved the users.
func TestRestoreWithoutRootIsRefused(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, to archive.Destination, h host) {
		o := overwrites{cluster: 1, began: someDay, keys: 2, seconds: 5, inSecond: 1, auth: func(second int) chain.AuthVersion {
			if second < 3 {
				return chain.AuthVersion{Revision: 1}
			}
			return chain.AuthVersion{Revision: 4, Enabled: true}
		}}
		o.write(t, to)
		folder := to.Store.Path("")
		if _, r := h.restore(folder); r.Code != 1 {
			t.Errorf("exit code %d\n%s", r.Code, r.Stdout)
		} else {
			expectText(t, r.Stderr, "authentication was enabled", "Hint: add --without-auth")
		}
		h.restoreKeys(0, folder)
		if got, r := h.restore(folder, timeFlag(o.timeAt(1))); got.Keys != 2 {
			t.Errorf("a time before authentication was enabled:\n%s", r.Stderr)
		}
	})
}
