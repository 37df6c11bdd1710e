package backup

import (
	"os"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/storage/chain"
)

func TestGaps(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		for _, pause := range []time.Duration{0, 300 * time.Millisecond, 7 * time.Second, time.Minute, 0} {
			f.Put("live", "1", 0)
			time.Sleep(pause)
		}
		time.Sleep(time.Second)
		f.run.end(t)
		f.start()
		if gaps := f.chain().Journal.Gaps(); len(gaps) != 0 {
			t.Fatalf("nothing was written while the backup was away: %+v", gaps)
		}

		f.run.end(t)
		stopped := time.Now().Truncate(time.Millisecond)
		f.Put("stopped", "1", 0)
		f.Put("stopped", "2", 0)
		time.Sleep(100 * time.Millisecond)
		f.start()

		f.Stop(true)
		f.Put("disconnected", "1", 0)
		time.Sleep(time.Minute)
		f.Stop(false)
		time.Sleep(settled)

		j := f.chain().Journal
		gaps := j.Gaps()
		if len(gaps) != 2 || gaps[0].First != 8 || gaps[0].Last != 9 || !gaps[0].From.Equal(stopped) || gaps[1].First != 10 ||
			gaps[1].Last != 10 || gaps[1].To.Sub(gaps[1].From) < time.Minute || gaps[0].Unrecorded {
			t.Fatalf("%+v", gaps)
		}
		if before, after := j.WrittenBy(gaps[1].To.Add(-time.Second)), j.WrittenBy(gaps[1].To); before != 9 || after != 10 {
			t.Errorf("revisions %d and %d around the end of the gap", before, after)
		}
	})
}

// TestSourceLosesHistory follows a member that was wiped. The chain with the data stays apart from the new ones, and is never deleted.
func TestSourceLosesHistory(t *testing.T) {
	for name, writes := range map[string]int{"empty": 0, "written past the old revision": 5} {
		t.Run(name, func(t *testing.T) {
			withBackup(t, func(t *testing.T, f *followed) {
				good := f.chain()
				f.run.end(t)
				f.Restore(1)
				for range writes {
					f.Put("other", "1", 0)
				}
				r := start(t, f.Cluster, Config{To: Directory(f.folder), Keep: time.Minute, chainAge: time.Minute})
				time.Sleep(6*time.Minute + 30*time.Second)
				r.end(t)
				lineages, err := chain.Lineages(os.DirFS(f.folder))
				if err != nil || len(lineages) != 2 || len(lineages[0]) != 1 || lineages[0][0].Name != good.Name || len(lineages[1]) > 3 {
					t.Errorf("%v, %v\n%s", lineages, err, r.text())
				}
			})
		})
	}
}
