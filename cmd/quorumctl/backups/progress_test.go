package backups

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/storage/chain"
)

func TestOnlySlowSnapshotsLogProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		progress := logProgress(&out, backup.Directory("b"))
		progress(chain.Chain{Name: "fast"}, 1000, 1000)
		time.Sleep(time.Hour)
		for second := range int64(25) {
			progress(chain.Chain{Name: "slow"}, second*1e6, 25e6)
			time.Sleep(time.Second)
		}
		const begins = "Saving a snapshot of cluster 0 in b/"
		if want := begins + "fast\n" + begins + "slow\nSaved 10 MB of 25 MB of the snapshot\nSaved 20 MB of 25 MB of the snapshot\n"; out.String() != want {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	})
}
