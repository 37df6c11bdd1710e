package backup

import (
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
)

// fullVolume is a directory in which, while it is full, a file can be created but cannot get its first byte.
type fullVolume struct {
	objstore.Store
	full atomic.Bool
}

func (v *fullVolume) Path(name string) string {
	info, err := os.Stat(v.Store.Path(name))
	if isEmpty := err == nil && info.Size() == 0; isEmpty && v.full.Load() {
		name = path.Dir(name) // a directory cannot be opened for writing
	}
	return v.Store.Path(name)
}

// A run creates a file of revisions after a restart, and when the previous file is large. That file is not a sign of another run,
// however long its first segment takes.
func TestOwnFileIsNoTakeover(t *testing.T) {
	for _, reason := range []string{"restart", "large file"} {
		t.Run(reason, func(t *testing.T) {
			in(t, destinations[:1], func(a *backupTest) {
				first := a.backUp(Config{})
				volume := &fullVolume{Store: a.repo.Store}
				volume.full.Store(reason == "restart")
				p := process{runner: start(a.T, a.cluster, Config{To: Repository{volume, a.repo.Dir}, Keep: time.Hour})}
				if reason == "large file" {
					a.expectAll()
					volume.full.Store(true)
					a.cluster.Put("large", strings.Repeat("x", archive.SegmentBytes), 0)
				}
				a.write(1)
				select {
				case <-p.ended:
					a.Fatalf("the only run ended with: %v", p.err)
				case <-time.After(settled):
				}
				a.expectLog(p, "trouble", 1)
				volume.full.Store(false)
				a.expectSame(first, p)
				p.end(a.T)
			})
		})
	}
}
