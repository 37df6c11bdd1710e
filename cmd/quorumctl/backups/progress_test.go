package backups

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlySlowSnapshotsLogProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		progress := logProgress(&out)
		progress("fast", 1000, 1000)
		time.Sleep(time.Hour)
		for second := range int64(25) {
			progress("slow", second*1e6, 25e6)
			time.Sleep(time.Second)
		}
		if want := "Saved 10 MB of 25 MB of the snapshot\nSaved 20 MB of 25 MB of the snapshot\n"; out.String() != want {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	})
}
