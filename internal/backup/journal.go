package backup

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// journal appends to the journal file of one keeper.
type journal struct {
	mu    sync.Mutex // guards all below
	file  *os.File
	dirty bool
	err   error // of a failed write; a reader would not get past the partial record

	previous chain.Auth // the last one in this file
	snapshot bool       // whether the chain's journal has the users of its snapshot
	saved    uint64     // the highest auth revision whose users are on the disk
	seen     uint64     // the highest auth revision of a check
}

// newJournal creates a journal file. earlier is what the chain's other journal files have, or nil.
func newJournal(dir string, number int, earlier *chain.Journal) (*journal, error) {
	file, err := os.OpenFile(filepath.Join(dir, chain.JournalName(number)), os.O_WRONLY|os.O_CREATE|os.O_APPEND|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	j := &journal{file: file}
	if earlier != nil {
		j.snapshot, j.saved = earlier.HasSnapshotAuth(), earlier.SavedAuthRevision(math.MaxUint64)
	}
	if err := errors.Join(j.write([]byte(chain.JournalMagic), nil), atomicfile.SyncDir(dir)); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return j, nil
}

func (j *journal) write(record []byte, err error) error {
	if err != nil {
		return err
	}
	if j.err == nil {
		j.dirty = true
		_, j.err = j.file.Write(record)
	}
	return j.err
}

func (j *journal) addCheck(c chain.Check) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.seen = max(j.seen, c.Auth.Revision)
	return j.write(c.Append(nil))
}

func (j *journal) addLockout(at time.Time) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.write(chain.AppendLockout(nil, at))
}

// addAuth saves users durably. snapshot is the revision of the chain's snapshot if the users are from that snapshot, and 0 otherwise.
func (j *journal) addAuth(at time.Time, a chain.Auth, snapshot int64) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := j.write(chain.AppendAuth(nil, at, j.previous, a, snapshot)); err != nil {
		return err
	}
	if err := j.flush(); err != nil {
		return err
	}
	j.previous, j.saved, j.snapshot = a, max(j.saved, a.Revision), j.snapshot || snapshot != 0
	return nil
}

func (j *journal) hasSnapshotAuth() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.snapshot
}

// hasAuth reports whether the users of a version, or later ones, are saved. Enabling authentication changes no user, so the check
// that saw it is enough.
func (j *journal) hasAuth(v chain.AuthVersion) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.snapshot && j.saved >= v.Revision
}

// lacksAuth reports whether a check has seen users that are not saved yet.
func (j *journal) lacksAuth() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.snapshot && j.seen > j.saved
}

func (j *journal) sync() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.flush()
}

func (j *journal) flush() error {
	if j.dirty && j.err == nil {
		j.dirty, j.err = false, j.file.Sync()
	}
	return j.err
}

func (j *journal) close() error { return errors.Join(j.sync(), j.file.Close()) }
