package backup

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestRetentionFreesAFullDisk starts a backup whose snapshot fits only after an expired chain is deleted.
func TestRetentionFreesAFullDisk(t *testing.T) {
	c, volume := single(t, cluster.QuorumKV(t)), t.TempDir()
	mount(t, volume, "size=4m")
	got, err := c.Client().Get(t.Context(), "k")
	must(t, err)
	to := archive.Destination{Store: objstore.NewDir(volume), Plain: true}
	o := overwrites{cluster: got.Header.ClusterId, began: time.Now().AddDate(0, 0, -20), keys: 200, seconds: 1, inSecond: 1}
	expired, _ := o.write(t, to)
	o.began = o.began.AddDate(0, 0, 1)
	newest, _ := o.write(t, to)
	if os.WriteFile(filepath.Join(volume, "filler"), make([]byte, 4<<20), 0o600) == nil {
		t.Fatal("the volume is not full")
	}

	run := follow(t, c, volume)
	run.AwaitLine(expired+" is deleted", patience)
	run.AwaitLine("is up to date", patience)
	stop(t, run, unix.SIGTERM)
	ctl(t, c, 0, "backup", "status", to.Store.Path(newest))
}
