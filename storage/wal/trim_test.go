package wal

import (
	"errors"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// restartAndAppend opens a log that has entries up to last, and appends one.
func restartAndAppend(t *testing.T, files *memfs.FS, cfg Config, last uint64, bytes int) {
	t.Helper()
	log, rec, err := Open(files, testDir, cfg, last)
	must(t, err)
	if len(rec.Entries) != int(last-1) || rec.Torn != "" || rec.Ignored != "" {
		t.Fatalf("want entries up to %d: %s", last, describe(rec))
	}
	files.SetCapacity(memfs.Unlimited)
	entries := run(last+1, last+1, 1)
	entries[0].Data = append(make([]byte, bytes), 1)
	must(t, log.Append(Record{Entries: entries}, true))
	if log.WantsNext() {
		must(t, PrepareSegment(files, testDir, cfg.SegmentBytes))
	}
	must(t, log.Close())
}

func TestRestartsKeepNoPreallocatedSpace(t *testing.T) {
	const restarts = 50
	files, cfg := memfs.New(1, t.TempDir()), Config{SegmentBytes: 2 * unpreparedBytes}
	must(t, Create(files, testDir, cfg, Snapshot{Index: 1, Term: 1}))
	for last := uint64(1); last <= restarts; last++ {
		restartAndAppend(t, files, cfg, last, 10)
		if used, limit := files.Used(), unpreparedBytes+last*trimUnit; used > limit {
			t.Fatalf("after %d starts, the log takes %d bytes, want at most %d", last, used, limit)
		}
	}
}

func TestOpenOnAFullDiskUsesPreallocatedSpace(t *testing.T) {
	files, cfg := memfs.New(1, t.TempDir()), Config{SegmentBytes: 2 << 20}
	must(t, Create(files, testDir, cfg, Snapshot{Index: 1, Term: 1}))
	for last := uint64(1); last <= 4; last++ {
		if last%2 == 0 { // the start before has made a whole segment
			files.SetCapacity(files.Used())
		}
		restartAndAppend(t, files, cfg, last, 64<<10)
	}
}

func TestOpenIsRepeatedAfterTrimming(t *testing.T) {
	files, cfg := memfs.New(1, ""), Config{SegmentBytes: 16 * trimUnit}
	must(t, Create(files, testDir, cfg, Snapshot{Index: 1, Term: 1}))
	restartAndAppend(t, files, cfg, 1, 10)
	reading, err := Read(files, testDir, cfg)
	must(t, err)
	files.SetCapacity(0)
	if _, _, err := reading.Open(2); !errors.Is(err, env.ErrNoSpace) {
		t.Fatalf("open on a full disk: %v", err)
	}
	files.SetCapacity(memfs.Unlimited)
	log, _, err := reading.Open(2)
	must(t, err)
	must(t, log.Close())
	restartAndAppend(t, files, cfg, 2, 10)
}

// A marker with the old size would make the truncated segment look corrupt.
func TestCrashWhileTrimming(t *testing.T) {
	cfg, errCrash := Config{SegmentBytes: 16 * trimUnit}, errors.New("crash")
	for crashAt, finished := 1, false; !finished; crashAt++ {
		for seed := range uint64(8) {
			files := memfs.New(seed, "")
			must(t, Create(files, testDir, cfg, Snapshot{Index: 1, Term: 1}))
			restartAndAppend(t, files, cfg, 1, trimUnit)
			must(t, files.SyncDir(testDir))
			left := crashAt
			files.SetHook(func(memfs.Op) error {
				if left--; left <= 0 {
					return errCrash
				}
				return nil
			})
			_, _, _ = Open(files, testDir, cfg, 2) // it fails unless it has finished
			finished = left > 0
			restartAndAppend(t, files.CrashClone(newRand(seed), ""), cfg, 2, 10)
		}
	}
}
