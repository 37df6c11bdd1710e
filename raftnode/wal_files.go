package raftnode

import (
	"cmp"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/raftnode/internal/consensus"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// walFiles is the blocking half of the walWriter. Its methods run on the wal lane, or in Open. Those that write release the ballast before
// they return env.ErrNoSpace, and may be called again after that error.
type walFiles struct {
	fs       env.FS
	cfg      wal.Config
	hardFile *wal.HardStateFile
	hard     wal.HardState // as last saved
	log      *wal.Log      // nil until a WAL that has lost entries is repaired

	countsLinks bool // false on a file system on which every file looks deleted
}

// errFilesDeleted refuses a write that a restart would not find. Like a full disk, it leaves the files unchanged.
var errFilesDeleted = errors.New("the data directory or the WAL was deleted")

func (f *walFiles) deleted() bool {
	logDeleted := f.log != nil && f.log.Deleted()
	return f.countsLinks && (logDeleted || f.hardFile.Deleted())
}

// openHardState also raises the boot epoch durably, so that no request ID of an earlier process is assigned again.
func (f *walFiles) openHardState() (err error) {
	// The file is overwritten in place, but that needs space on a copy-on-write file system.
	err = ballast.Spend(f.fs, func() (err error) {
		f.hardFile, f.hard, err = wal.OpenHardState(f.fs)
		return err
	})
	if err != nil {
		return withSpaceRemedy(fmt.Errorf("open hard state: %w", err))
	}
	f.countsLinks = !f.hardFile.Deleted()
	f.hard.BootEpoch++
	if err := ballast.Spend(f.fs, func() error { return f.hardFile.Save(f.hard) }); err != nil {
		return withSpaceRemedy(fmt.Errorf("raise boot epoch to %d: %w", f.hard.BootEpoch, err))
	}
	return nil
}

func withSpaceRemedy(err error) error {
	if errors.Is(err, env.ErrNoSpace) {
		return fmt.Errorf("%w\nthe ballast is used up: free a few megabytes on the volume, or move the data directory to a larger one", err)
	}
	return err
}

// openLog opens the WAL for appending. It reads the WAL first if log is nil. On a full disk, the first write waits for space.
func (f *walFiles) openLog(log *wal.Reading, applied uint64) (rec wal.Recovered, err error) {
	if log == nil {
		if log, err = wal.Read(f.fs, walDir, f.cfg); err != nil {
			return rec, err
		}
	}
	err = ballast.Spend(f.fs, func() (err error) {
		f.log, rec, err = log.Open(applied)
		return err
	})
	if errors.Is(err, env.ErrNoSpace) {
		f.log, rec, err = log.OpenWithoutSpace(applied)
	}
	return rec, err
}

// write makes the term and the vote durable, and then the reset and the entries. It calls written before the fsync.
func (f *walFiles) write(b *consensus.Batch, written func()) error {
	if f.deleted() {
		return errFilesDeleted
	}
	return ballast.Spend(f.fs, func() error {
		if err := f.saveHard(b.Term, b.Vote); err != nil {
			return err
		}
		if len(b.Entries) == 0 && b.Reset == nil {
			return nil
		}
		return f.log.Append(wal.Record{Reset: b.Reset, Entries: b.Entries, Commit: b.Commit, Written: written}, true)
	})
}

// saveHard saves a term and a vote, unless the saved ones are at least as new.
func (f *walFiles) saveHard(term, vote uint64) error {
	if !consensus.Newer(term, vote, f.hard.Term, f.hard.Vote) {
		return nil
	}
	next := wal.HardState{Term: term, Vote: vote, BootEpoch: f.hard.BootEpoch}
	if err := f.hardFile.Save(next); err != nil {
		return fmt.Errorf("save hard state (term %d, vote %x): %w", term, vote, err)
	}
	f.hard = next
	return nil
}

// repairedLog is the result of a logRepair.
type repairedLog struct {
	base    wal.Snapshot
	entries []*raftpb.Entry
	commit  uint64
	// term is saved first. With a saved term that is older than its log, the node could follow a deposed leader.
	term uint64
}

// rebuild atomically replaces a WAL that has lost entries. The caller then opens the new one.
func (f *walFiles) rebuild(l repairedLog) error {
	if err := f.saveHard(l.term, 0); err != nil {
		return err
	}
	if err := ballast.Spend(f.fs, func() error { return wal.Rebuild(f.fs, walDir, f.cfg, l.base, l.entries, l.commit) }); err != nil {
		return fmt.Errorf("repair the write-ahead log: %w", err)
	}
	return nil
}

func (f *walFiles) close() error {
	var logErr, hardErr error
	if f.log != nil {
		logErr = f.log.Close()
	}
	if f.hardFile != nil {
		hardErr = f.hardFile.Close()
	}
	return cmp.Or(logErr, hardErr)
}
