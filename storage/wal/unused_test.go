package wal

import (
	"errors"
	"testing"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// punchingFS gains the capacity that a hole would free.
type punchingFS struct{ *memfs.FS }

func (f punchingFS) PunchHole(name string, off, length int64) error {
	file, err := f.Open(name)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(make([]byte, length), off)
	capacity, capacityErr := f.Capacity("")
	f.SetCapacity(capacity + uint64(length))
	return errors.Join(err, capacityErr, file.Close())
}

func TestOpenOnAFullDiskUsesPreallocatedSpace(t *testing.T) {
	files, cfg := punchingFS{memfs.New(1, t.TempDir())}, Config{SegmentBytes: 32 * holeAlign}
	must(t, Create(files, testDir, cfg, Snapshot{Index: 1, Term: 1}))
	for starts := range uint64(4) {
		if starts%2 == 1 { // the start before has made a whole segment
			files.SetCapacity(files.Used())
		}
		log, rec, err := Open(files, testDir, cfg, 1+starts)
		must(t, err)
		if len(rec.Entries) != int(starts) || rec.Torn != "" || rec.Ignored != "" {
			t.Fatalf("after %d starts: %s", starts, describe(rec))
		}
		files.SetCapacity(memfs.Unlimited)
		entries := run(2+starts, 2+starts, 1)
		entries[0].Data = make([]byte, holeAlign)
		entries[0].Data[holeAlign-1] = 1
		must(t, errors.Join(log.Append(Record{Entries: entries}, true), log.Close()))
	}
}
