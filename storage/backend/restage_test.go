package backend

import (
	"bytes"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// A process is killed at each step of staging. The next one switches to the staged generation, and then the power fails.
func TestSwitchAfterRestageIsDurable(t *testing.T) {
	staged, switches := snapshot(t, "a", "new"), 0
	for at := 1; ; at++ {
		fsys := newFS(t)
		mustClose(t, mustCreate(t, fsys, put(Key, "a", "old")))
		fsys.SetHook(memfs.CrashAt(at))
		crashed, err := memfs.Catch(func() error {
			s, err := Stage(fsys, dir, options(), bytes.NewReader(staged))
			if err == nil {
				s.db.abandon()
			}
			return err
		})
		if !crashed {
			testkit.Must(t, err)
			break
		}
		fsys = fsys.ProcessCrash()
		s, err := Restage(fsys, dir, options())
		if err != nil {
			continue // the kill has preceded the nomination
		}
		d, err := s.Switch()
		testkit.Must(t, err)
		mustClose(t, d)
		switches++
		if g, err := currentGeneration(fsys.Durable(), dir); err != nil || g.number != s.g.number {
			t.Errorf("after a kill at operation %d, the durable generation is %d: %v", at, g.number, err)
		}
	}
	if switches == 0 {
		t.Error("no kill has left a staged generation")
	}
}
