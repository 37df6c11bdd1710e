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
	"github.com/quorumkv/quorumkv/internal/backup/sample"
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
				a.expectLog(p, ErrTakenOver.Error(), 0)
				a.expectLog(p, "trouble", 1)
				volume.full.Store(false)
				a.expectSame(first, p)
				p.end(a.T)
			})
		})
	}
}

func TestBackupOutlastsASecondRun(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		service := a.start(Config{})
		first := a.expectAll()
		for _, end := range []func(process){func(p process) { p.end(a.T) }, process.kill} {
			second := a.start(Config{})
			a.write(4)
			end(second)
			a.cluster.SetUser("eve", strings.Repeat("p", a.writes))
			a.write(20)
			if steps := clockSteps(a.expectSame(first, service)); len(steps) > 0 {
				a.Errorf("%+v", steps)
			}
		}
	})
}

func TestDisplacedRunWithAWrongClockStaysTheSpare(t *testing.T) {
	in(t, destinations[:1], func(a *backupTest) {
		ahead := a.start(Config{now: func() time.Time { return time.Now().Add(2 * staleAge) }})
		time.Sleep(settled)
		second := a.start(Config{})
		a.write(100)
		a.expectAll()
		a.expectLog(ahead, ErrTakenOver.Error(), 1)
		a.expectLog(second, ErrTakenOver.Error(), 0)
	})
}

// The backup of another cluster with the same ID holds the destination for a while.
func TestBackupOutlastsAnotherHistory(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		service := a.start(Config{})
		a.expectAll()
		staging := sample.NewCluster(a.cluster.ID)
		for range 5 {
			staging.Put("k", "staging", 0)
		}
		a.former = append(a.former, staging.History())
		a.cluster.Stop(true)
		other := a.startFor(staging, Config{})
		time.Sleep(2 * settled)
		a.cluster.Stop(false)
		time.Sleep(staleAge + settled)
		a.expectLog(service, ErrOtherCluster.Error(), 1)
		a.expectLog(other, ErrTakenOver.Error(), 0)
		other.end(a.T)
		time.Sleep(staleAge)
		a.expectAll()
		if histories := Lineages(a.heads(a.repo)); len(histories) != 3 {
			a.Errorf("the chains are %v", histories)
		}
	})
}
