package wal

import (
	"errors"
	"fmt"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// pairs are the files that hold the same twice. Each saves version n of something, and tells which one it finds.
var pairs = map[string]struct {
	create func(f *memfs.FS) (save func(n uint64) error, err error)
	find   func(f *memfs.FS) (n uint64, err error)
}{
	hardStateName: {
		create: func(f *memfs.FS) (func(uint64) error, error) {
			h, err := CreateHardState(f, HardState{})
			return func(n uint64) error { return h.Save(HardState{Term: n, Vote: 1}) }, err
		},
		find: func(f *memfs.FS) (uint64, error) {
			_, hs, err := OpenHardState(f)
			return hs.Term, err
		},
	},
	peersName: {
		create: func(f *memfs.FS) (func(uint64) error, error) {
			p, _, err := CreatePeers(f)
			return func(n uint64) error { return p.Save(samplePeers(n, 2)) }, err
		},
		find: func(f *memfs.FS) (uint64, error) {
			_, peers, err := OpenPeers(f)
			return peers.Epoch, err
		},
	},
}

func eachPair(t *testing.T, test func(t *testing.T, f *memfs.FS, name string, copyAt int64, save func(uint64) error, find func(*memfs.FS) (uint64, error))) {
	for name, p := range pairs {
		for i := range int64(2) {
			t.Run(fmt.Sprintf("%s, copy %d", name, i+1), func(t *testing.T) {
				f := memfs.New(1, "")
				save, err := p.create(f)
				must(t, err)
				must(t, save(1))
				test(t, f, name, i*twinBytes, save, p.find)
			})
		}
	}
}

// One copy rots while the file is in use, and the disk fails in the middle of the next save, whatever it writes then: the
// other copy is still there.
func TestRottenCopyIsWrittenFirst(t *testing.T) {
	eachPair(t, func(t *testing.T, f *memfs.FS, name string, copyAt int64, save func(uint64) error, find func(*memfs.FS) (uint64, error)) {
		f.Rot(name, copyAt, 1, func(p []byte) { p[0] ^= 1 })
		f.SetHook(func(op memfs.Op) error {
			if op.Kind == memfs.OpWrite {
				return &memfs.Short{N: 30, Err: errors.New("input/output error")}
			}
			return nil
		})
		if err := save(2); err == nil {
			t.Fatal("saved on a disk that does not write")
		}
		f.SetHook(nil)
		if n, err := find(f.ProcessCrash()); n != 1 || err != nil {
			t.Fatalf("found version %d, want 1: %v", n, err)
		}
	})
}

// The disk loses the write of one copy, and later the other one rots: what was saved must not be taken back.
func TestLostCopyIsWrittenAgain(t *testing.T) {
	for _, lost := range []int{1, 2, 1000} { // writes of that copy in a row
		eachPair(t, func(t *testing.T, f *memfs.FS, name string, copyAt int64, save func(uint64) error, find func(*memfs.FS) (uint64, error)) {
			left := lost
			f.SetHook(func(op memfs.Op) error {
				if op.Kind == memfs.OpWrite && op.Name == name && op.Offset == copyAt && left > 0 {
					left--
					return memfs.ErrLost
				}
				return nil
			})
			must(t, save(2))
			f.SetHook(nil)
			after := f.CrashClone(newRand(1), "")
			after.Rot(name, twinBytes-copyAt, 1, func(p []byte) { p[0] ^= 1 })
			if n, err := find(after); n != 2 || err != nil {
				t.Fatalf("%d writes lost: found version %d, want 2: %v", lost, n, err)
			}
			must(t, save(3))
			if n, err := find(f.CrashClone(newRand(2), "")); n != 3 || err != nil {
				t.Fatalf("%d writes lost: found version %d, want 3: %v", lost, n, err)
			}
		})
	}
}

// onePage is a twin's file on a machine whose pages are larger than the file.
type onePage struct{ env.File }

func (f onePage) Forget(off, length int64) {
	if off == 0 && length >= 2*twinBytes {
		f.File.Forget(off, length)
	}
}

func TestLostCopyIsNoticedWithLargePages(t *testing.T) {
	for i := range 2 {
		f := memfs.New(1, "")
		copies, err := createTwin(f, "twin", [twinBytes]byte{1})
		must(t, err)
		copies.file = onePage{copies.file}
		f.SetHook(func(op memfs.Op) error {
			if op.Kind == memfs.OpWrite {
				return memfs.ErrLost
			}
			return nil
		})
		if err := copies.write(i, [twinBytes]byte{2}); !errors.Is(err, errNotKept) {
			t.Errorf("copy %d was lost: %v", i+1, err)
		}
	}
}
