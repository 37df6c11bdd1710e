package takeover

import (
	"errors"
	"testing"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

func TestSpaceIncludesTheAlarmThreshold(t *testing.T) {
	const mib = 1 << 20
	disk := memfs.New(1, "")
	disk.SetCapacity(1024 * mib) // the default ballast is 64 MiB
	for _, tc := range []struct{ ballast, fits int64 }{{0, 768 * mib}, {200 * mib, 496 * mib}, {-1, 896 * mib}} {
		p := &preparation{Config: Config{Files: disk, DataDir: t.TempDir(), BallastBytes: tc.ballast}}
		if fits, more := p.checkSpace(tc.fits), p.checkSpace(tc.fits+1); fits != nil || !errors.Is(more, ErrRefused) {
			t.Errorf("with a ballast of %d bytes: %v for %d bytes, and %v for one more", tc.ballast, fits, tc.fits, more)
		}
	}
}
