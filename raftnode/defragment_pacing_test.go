package raftnode_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/pacing"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/raftnode"
)

// recordingPacer never pauses.
type recordingPacer struct{ worked time.Duration }

func (*recordingPacer) Observe(pacing.Kind, time.Duration) {}

func (p *recordingPacer) Pause(_ pacing.Tolerance, worked time.Duration) time.Duration {
	p.worked += worked
	return 0
}

// defragmentOnDisk copies 12 MiB on a disk that needs perMiB to write. It returns how long each sync of the copy took, and the work that the
// pacer was charged for.
func defragmentOnDisk(t *testing.T, perMiB time.Duration) (syncs []time.Duration, worked time.Duration) {
	pacer := &recordingPacer{}
	c, n := alone(t, raftnode.Config{BallastBytes: -1, Pacer: pacer})
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, 64<<10)
	for i := range 192 {
		random.Read(value)
		n.propose("", putRequest(fmt.Sprint(i), string(value)))
	}
	c.tick(2, n)
	synced := 0
	n.fault = func(op memfs.Op) error {
		if op.Kind == memfs.OpSync && strings.HasSuffix(op.Name, "2/db") {
			size := len(n.fs.Peek(op.Name))
			took := perMiB * time.Duration(size-synced) >> 20
			n.now, synced, syncs = n.now+took, size, append(syncs, took)
		}
		return nil
	}
	n.defragment("defrag")
	c.tick(100, n)
	c.expect("defrag: done")
	return syncs, pacer.worked
}

func TestDefragmentationFollowsTheSpeedOfTheDisk(t *testing.T) {
	if fast, _ := defragmentOnDisk(t, time.Millisecond); len(fast) > 5 {
		t.Errorf("syncs on a fast disk: %v", fast)
	}
	slow, worked := defragmentOnDisk(t, 50*time.Millisecond)
	if slices.Max(slow) > 150*time.Millisecond {
		t.Errorf("syncs at 20 MiB/s: %v", slow)
	}
	if worked > 100*time.Millisecond {
		t.Errorf("the pacer was charged %v, most of which was waiting for the disk", worked)
	}
}
