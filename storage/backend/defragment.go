package backend

import (
	"cmp"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/invariant"
)

const (
	// defaultStepBytes is the size of an ordinary commit under load, so a step delays a WAL sync no more than a commit does.
	defaultStepBytes = 1 << 20
	// truncateBytes is how much of an unused file one call of Cleanup frees.
	truncateBytes = 16 << 20
)

// ErrSwitchUnknown says that a restart may find either the original or the copy current. Both are complete, and the DB refuses further
// commits, which would reach only one of them.
var ErrSwitchUnknown = errors.New("the switch to the defragmented state file may not be durable")

// Defragmentation replaces the file of an open [DB] with a copy that has no free pages. It works in short steps, between which the DB
// takes commits:
//
//  1. Step copies the rows into a new generation. From the first step on, Commit writes each batch to the original and then to the copy.
//     A row that a batch has written is at worst copied again, with the same value.
//  2. Step then compares both files, and reads the copy from the disk for that. When it reports ready, the copy is durable.
//  3. Switch makes the copy current and exchanges the handle inside the DB. Readers and pins that began earlier keep the original.
//  4. Cleanup deletes the original once it has no readers.
//
// The original is complete and current until the switch, so a crash loses only the copy. After any error, or to cancel, the caller goes on
// to Cleanup, which then deletes the copy. An error in the copy never fails a Commit.
//
// Step, Switch and Cleanup belong to the owner of the DB, like Commit. Once the DB is closed they touch no file, and the next Open or
// [Staged.Switch] sweeps what is left.
type Defragmentation struct {
	db             *DB
	o              Options
	original, made generation

	phase defragPhase
	pass  pass
	// spare is the file that is not current: the copy before the switch, and the original after it.
	spare    *handle
	copied   int   // bytes of keys and values
	unsynced bool  // the copy has commits that are not durable
	err      error // ends the copy
}

type defragPhase int

const (
	defragStarting defragPhase = iota
	defragCopying
	defragComparing
	defragReady // both files are equal and durable
	defragSwitched
)

// Defragment creates the directory for a defragmentation of d, whose generations are in dir. It does not access d, so it may run beside
// d's owner, but not beside [Fill]. An earlier defragmentation must have been cleaned up.
func (d *DB) Defragment(fsys env.FS, dir string, o Options) (*Defragmentation, error) {
	original, err := currentGeneration(fsys, dir)
	if err != nil {
		return nil, err
	}
	made, err := newGeneration(fsys, dir)
	if err != nil {
		return nil, err
	}
	return &Defragmentation{db: d, o: o, original: original, made: made}, nil
}

// Step copies or compares about Options.StepBytes, and syncs the copy if it has changed. When it reports ready, Switch may follow before
// the next Commit. The error matches ErrDamaged if one of the files is corrupt, ErrBadCopy, ErrClosed or env.ErrNoSpace.
func (f *Defragmentation) Step() (ready bool, err error) { return f.StepBy(defaultStepBytes) }

// StepBy is Step with another default for Options.StepBytes.
func (f *Defragmentation) StepBy(bytes int) (ready bool, err error) {
	if f.db.closed {
		return false, ErrClosed
	}
	if f.err = cmp.Or(f.err, f.db.failed); f.err == nil {
		f.fail(f.step(cmp.Or(f.o.StepBytes, bytes)))
	}
	return f.err == nil && f.phase == defragReady, f.err
}

func (f *Defragmentation) fail(err error) {
	if err != nil {
		f.err = classifyWrite(err)
	}
}

func (f *Defragmentation) step(budget int) error {
	switch f.phase {
	case defragStarting:
		return f.createCopy()
	case defragCopying:
		return f.copyRows(budget)
	}
	if err := f.pass.compareRows(f.db.handle, f.spare, budget); err != nil {
		return err
	}
	if err := f.syncCopy(false); err != nil || !f.pass.done() {
		return err
	}
	if err := f.made.fs.SyncDir(f.made.path()); err != nil {
		return err
	}
	f.phase = defragReady
	return f.made.nominateAs(defragmentedName)
}

func (f *Defragmentation) createCopy() (err error) {
	if f.pass, err = newPass(f.db.handle); err != nil {
		return err
	}
	o := f.o
	o.NoSync, o.ExpectedBytes = true, max(o.ExpectedBytes, f.db.InUse())
	created, err := openBolt(f.made.osPath(), o, true, nil)
	if err != nil {
		return err
	}
	f.spare, f.db.defragmentation, f.phase = created.handle, f, defragCopying
	return f.spare.update(func(tx *bbolt.Tx) error {
		for _, s := range f.pass.spans {
			if _, err := tx.CreateBucketIfNotExists(s.bucket); err != nil {
				return err
			}
		}
		return nil
	})
}

func (f *Defragmentation) copyRows(budget int) error {
	n, err := f.pass.copyRows(f.db.handle, f.spare, budget)
	f.copied, f.unsynced = f.copied+n, true
	if err == nil && f.pass.done() {
		f.phase = defragComparing
		if f.pass, err = newPass(f.db.handle); err == nil {
			err = f.spare.read(func(tx *bbolt.Tx) error { unmapPages(tx); return nil })
		}
	}
	if err != nil {
		return err
	}
	return f.syncCopy(true)
}

// syncCopy makes the copy durable. Syncing in every step bounds the dirty pages that a sync of the WAL can be queued behind. evict drops the
// copy from the page cache, so that the comparison reads the disk.
func (f *Defragmentation) syncCopy(evict bool) error {
	if !f.unsynced {
		return nil
	}
	f.unsynced = false // an error ends the copy
	file, err := f.made.fs.Open(f.made.file(dbName))
	if err != nil {
		return err
	}
	if err = file.Sync(); err == nil && evict {
		var size int64
		size, err = file.Size()
		file.Forget(0, size)
	}
	return errors.Join(err, file.Close())
}

// mirror writes to the copy a batch that the original has committed.
func (f *Defragmentation) mirror(b *Batch) {
	if f.err != nil || f.phase == defragSwitched {
		return
	}
	f.phase, f.unsynced = min(f.phase, defragComparing), true
	f.fail(f.spare.update(b.apply))
}

// Switch makes the copy current. The caller must not quarantine the state file at the same time. After an error the original is still
// current, unless the error matches ErrSwitchUnknown.
func (f *Defragmentation) Switch() error {
	if f.db.closed {
		return ErrClosed
	}
	invariant.Check(f.phase == defragReady && f.err == nil, "switch to a copy in phase %d, after error %v", f.phase, f.err)
	invariant.Check(!f.unsynced, "switch to a copy that is not durable")
	if err := f.original.refuseCondemned(nil); err != nil { // the copy would escape the quarantine
		return err
	}
	if err := f.made.makeCurrentFrom(defragmentedName); err != nil {
		f.db.failed = fmt.Errorf("%w: %w", ErrSwitchUnknown, err)
		return f.db.failed
	}
	copied := f.spare
	if !f.o.NoSync {
		copied.bolt.NoSync, copied.bolt.NoGrowSync = false, false
		copied.newest.disk = diskFile{copied.file}
		copied.noteNewest()
	}
	f.spare, f.phase = f.db.handle, defragSwitched
	f.db.exchange(copied)
	return nil
}

// CleanupStatus is the result of one call of Cleanup.
type CleanupStatus int

const (
	// CleanupDone means that the defragmentation is over.
	CleanupDone CleanupStatus = iota
	// CleanupPartial means that a part of the file is left.
	CleanupPartial
	// CleanupPinned means that readers or pins still use the original.
	CleanupPinned
)

var errCanceled = errors.New("the defragmentation was canceled")

// Cleanup deletes a part of the file that is not current. Deleting a large file at once would stall the file system's journal, and with it
// the WAL. After an error the status is CleanupDone, and the next sweep deletes the rest.
func (f *Defragmentation) Cleanup() (CleanupStatus, error) {
	if f.db.closed || errors.Is(f.db.failed, ErrSwitchUnknown) {
		return CleanupDone, nil
	}
	f.err = cmp.Or(f.err, errCanceled)
	if !f.db.dropRetired() {
		return CleanupPinned, nil
	}
	if f.spare != nil {
		if !f.o.NoSync && f.spare.truncatePart() { // a RAM disk needs no pacing
			return CleanupPartial, nil
		}
		f.spare.abandon()
		f.spare, f.db.defragmentation = nil, nil
	}
	if f.phase == defragSwitched {
		return CleanupDone, f.original.remove()
	}
	return CleanupDone, f.made.remove()
}

// truncatePart frees the end of a file that nobody reads any more. It reports whether to call it again.
func (h *handle) truncatePart() bool {
	info, err := h.file.Stat()
	return err == nil && info.Size() > truncateBytes && h.file.Truncate(info.Size()-truncateBytes) == nil && h.file.Sync() == nil
}
