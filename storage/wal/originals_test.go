package wal

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// A write that a kill kept from being synced is copied by the next start, so that it is durable. If that copy is lost, the
// original is all there is, and it must be durable as well.
func TestOriginalOfALostCopyIsSynced(t *testing.T) {
	disk, cfg := memfs.New(1, ""), Config{SegmentBytes: 32 << 10}
	must(t, Create(disk, "wal", cfg, Snapshot{Index: 1, Term: 1}))
	restart := func() *Log {
		t.Helper()
		disk = disk.ProcessCrash()
		l, _, err := Open(disk, "wal", cfg, 0)
		must(t, err)
		return l
	}
	must(t, restart().Append(Record{Entries: run(2, 3, 1)}, false))
	must(t, restart().Append(Record{Entries: run(4, 4, 1)}, true))
	names, err := withoutMarker(disk)
	must(t, err)
	newest := "wal/" + names[len(names)-1]
	disk.Rot(newest, segmentHeaderUnit, 8, func(p []byte) { clear(p) })
	restart()
	_, rec, err := Open(disk.Durable(), "wal", cfg, 0)
	if err != nil || len(rec.Entries) != 3 {
		t.Errorf("after a power cut: %d entries, %v", len(rec.Entries), err)
	}
}

// A failed sync leaves the original in the page cache, where a second sync does not find it dirty.
func TestOriginalOfALostCopyAfterAFailedSync(t *testing.T) {
	for seed := range uint64(20) {
		disk, cfg := memfs.New(seed, ""), Config{SegmentBytes: 32 << 10}
		must(t, Create(disk, "wal", cfg, Snapshot{Index: 1, Term: 1}))
		restart := func() *Log {
			t.Helper()
			disk = disk.ProcessCrash()
			disk.SetHook(nil)
			l, _, err := Open(disk, "wal", cfg, 0)
			must(t, err)
			return l
		}
		l := restart()
		disk.SetHook(func(op memfs.Op) error {
			if op.Kind == memfs.OpSync {
				return errors.New("I/O error")
			}
			return nil
		})
		if l.Append(Record{Entries: run(2, 3, 1)}, true) == nil {
			t.Fatal("the failed sync went unnoticed")
		}
		must(t, restart().Append(Record{Entries: run(4, 4, 1)}, true))
		names, err := withoutMarker(disk)
		must(t, err)
		disk.Rot("wal/"+names[len(names)-1], segmentHeaderUnit, 8, func(p []byte) { clear(p) })
		restart()
		if _, rec, err := Open(disk.Durable(), "wal", cfg, 0); err != nil || len(rec.Entries) != 3 {
			t.Errorf("seed %d, after a power cut: %d entries, %v", seed, len(rec.Entries), err)
		}
	}
}

// The original of the oldest segment's copy may have been compacted away.
func TestLostCopyWithoutAnOriginal(t *testing.T) {
	disk, cfg := memfs.New(1, ""), Config{SegmentBytes: 32 << 10}
	must(t, Create(disk, "wal", cfg, Snapshot{Index: 1, Term: 1}))
	l, _, err := Open(disk, "wal", cfg, 0)
	must(t, err)
	must(t, l.Append(Record{Entries: run(2, 3, 1), Commit: 3}, true))
	must(t, l.Close())
	l, _, err = Open(disk, "wal", cfg, 3)
	must(t, err)
	must(t, l.Compact(3))
	must(t, l.Close())
	names, err := withoutMarker(disk)
	must(t, err)
	disk.Rot("wal/"+names[len(names)-1], segmentHeaderUnit, 8, func(p []byte) { clear(p) })
	if _, _, err = Open(disk, "wal", cfg, 3); err != nil {
		t.Error(err)
	}
}

// Damage that begins in a copy and goes on behind it has taken entries that stand nowhere else. The original makes up for the copy only.
func TestDamageBeyondALostCopy(t *testing.T) {
	disk, cfg := memfs.New(1, ""), Config{SegmentBytes: 32 << 10}
	must(t, Create(disk, "wal", cfg, Snapshot{Index: 1, Term: 1}))
	for _, entries := range [][]*raftpb.Entry{run(2, 3, 1), run(4, 100, 1)} {
		l, _, err := Open(disk, "wal", cfg, 0)
		must(t, err)
		must(t, l.Append(Record{Entries: entries}, true))
		must(t, l.Close())
	}
	names, err := withoutMarker(disk)
	must(t, err)
	newest := "wal/" + names[len(names)-1]
	const block = 4096
	disk.Rot(newest, segmentHeaderUnit, block-segmentHeaderUnit, func(p []byte) { clear(p) })
	disk.Spoil(newest, block, block)
	_, rec, err := Open(disk, "wal", cfg, 0)
	if lost := (*CorruptError)(nil); !errors.As(err, &lost) || lost.First > 4 {
		t.Errorf("a log without what follows entry 3 opens with %d entries: %v", len(rec.Entries), err)
	}
}
