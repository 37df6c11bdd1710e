package backup

import (
	"fmt"
	"os"
	"path"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func inBothLayouts(t *testing.T, test func(*testing.T, archive.Destination, host)) {
	t.Parallel()
	t.Run("plain", func(t *testing.T) { test(t, plainDir(t), newHost(t, nil)) })
	t.Run("archived", func(t *testing.T) {
		to, h := encrypted(t, objstore.NewDir(t.TempDir()), nil)
		test(t, to, h)
	})
}

// restoreKeys restores without users, which the chains of these tests do not record.
func (h host) restoreKeys(code int, from string, flags ...string) cluster.Result {
	h.t.Helper()
	return h.run(code, append([]string{"snapshot", "restore", from, "--without-auth", "--data-dir", h.t.TempDir()}, flags...)...)
}

func timeFlag(at time.Time) string { return "--time=" + at.Format(time.RFC3339Nano) }

func TestRestoreComparesItsResultWithTheRequest(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, to archive.Destination, h host) {
		o := overwrites{cluster: 1, began: someDay.Add(time.Second / 2), keys: 2, seconds: 5, inSecond: 1}
		name, _ := o.write(t, to)
		from := to.Store.Path(name)
		for _, limit := range []string{timeFlag(o.timeAt(2)), fmt.Sprint("--revision=", o.revisionAt(2))} {
			r := h.restoreKeys(0, from, limit)
			expectText(t, r.Stdout, "all revisions up to 5 were", "every write until at least 2026-12-18 12:00:02.500 UTC")
			expectText(t, r.Stderr, "^$")
		}
		expectText(t, h.restoreKeys(1, from, timeFlag(o.timeAt(-1))).Stderr, "begins at 2026-12-18 12:00:00.500 UTC, which is after --time")
		expectText(t, h.restoreKeys(1, from, timeFlag(someDay)).Stderr, "begins at 2026-12-18 12:00:00.500 UTC", "--revision 3 ")
		expectText(t, h.restoreKeys(1, from, timeFlag(o.timeAt(2)), "--revision=7").Stderr, "at revision 5, before --revision 7")
	})
}

// The step is stored long after the first revision that seems too late, where the restore stops reading an archived chain.
func TestRestoreAfterAClockStep(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, to archive.Destination, h host) {
		o := overwrites{cluster: 1, began: someDay, keys: 2, seconds: 20, inSecond: 1, clockError: func(second int) time.Duration {
			if second >= 3 && second < 12 {
				return time.Minute
			}
			return 0
		}}
		o.write(t, to)
		folder := to.Store.Path("")
		expectText(t, h.restoreKeys(1, folder, timeFlag(o.timeAt(15))).Stderr, "clock was set back", "--revision 5 ")
		expectText(t, h.restoreKeys(0, folder, timeFlag(o.timeAt(1))).Stderr, "^$")
		expectText(t, h.try("backup", "status", folder, "--quick").Stdout, "GAP: .* clock was set back")
	})
}

func TestNewestChainWithoutItsMark(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, to archive.Destination, h host) {
		overwrites{cluster: 1, began: someDay, keys: 2, seconds: 2, inSecond: 1}.write(t, to)
		for _, id := range []uint64{1, 2} { // the same cluster, and its successor
			name, _ := overwrites{cluster: id, began: someDay.Add(time.Hour), keys: 9, seconds: 2, inSecond: 1}.write(t, to)
			must(t, os.Remove(to.Store.Path(path.Join(name, chain.CompleteName))))
			expectText(t, h.restoreKeys(0, to.Store.Path("")).Stderr, "the newer chain "+name+" was not used")
			_, r := h.restore(to.Store.Path(name))
			expectText(t, r.Stderr, "unfinished, or its (file|object) complete is missing")
			expectText(t, h.try("backup", "status", to.Store.Path("")).Stdout, "UNFINISHED: "+name)
		}
	})
}
