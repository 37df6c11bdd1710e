package wal

import (
	"errors"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// A copy-on-write volume can run out of space anywhere in a write. Any other frame may follow.
func TestPartialWritesOnAFullDisk(t *testing.T) {
	eachSeed(t, 30, func(t *testing.T, seed uint64) {
		rng := newRand(seed)
		w, err := newWriter(memfs.New(seed, ""), testConfig, rng)
		must(t, err)
		var attempted []model // a crash may also leave these, until the next synced record
		check := func() {
			c := *w
			c.states = slices.Concat(w.states[:1], attempted, w.states)
			must(t, checkImage(&c, w.fs.CrashClone(rng, "")))
		}
		w.fs.SetHook(func(op memfs.Op) error {
			if op.Kind == memfs.OpSync {
				check()
			}
			if op.Kind != memfs.OpWrite || rng.IntN(3) > 0 {
				return nil
			}
			attempted = append(attempted, w.now())
			return &memfs.Short{N: rng.IntN(op.Len + 1), Err: env.ErrNoSpace}
		})
		for range 60 {
			if err = w.step(); err == nil {
				err = w.append(w.entries(), true)
			}
			if err == nil {
				attempted = nil
			} else if !errors.Is(err, env.ErrNoSpace) || w.log.usable() != nil {
				t.Fatal(err)
			}
			check()
		}
	})
}
