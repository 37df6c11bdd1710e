package backup

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// journalFile appends to a journal file of a plain chain.
type journalFile struct {
	mu       sync.Mutex // guards all below
	file     *os.File
	dirty    bool
	err      error      // of a failed write; a reader would not get past the partial record
	previous chain.Auth // the last one in this file
}

func newJournalFile(dir string, number int) (*journalFile, error) {
	file, err := os.OpenFile(filepath.Join(dir, chain.JournalName(number)), os.O_WRONLY|os.O_CREATE|os.O_APPEND|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	j := &journalFile{file: file}
	if err := errors.Join(j.write([]byte(chain.JournalMagic), nil), atomicfile.SyncDir(dir)); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return j, nil
}

func (j *journalFile) write(record []byte, err error) error {
	if err != nil {
		return err
	}
	if j.err == nil {
		j.dirty = true
		_, j.err = j.file.Write(record)
	}
	return j.err
}

func (j *journalFile) addCheck(c chain.Check) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.write(c.Append(nil))
}

func (j *journalFile) addLockout(at time.Time) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.write(chain.AppendLockout(nil, at))
}

func (j *journalFile) addAuth(at time.Time, a chain.Auth, snapshot int64) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := j.write(chain.AppendAuth(nil, at, j.previous, a, snapshot)); err != nil {
		return err
	}
	j.previous = a
	return j.flush()
}

func (j *journalFile) sync() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.flush()
}

func (j *journalFile) flush() error {
	if j.dirty && j.err == nil {
		j.dirty, j.err = false, j.file.Sync()
	}
	return j.err
}

func (j *journalFile) close() error { return errors.Join(j.sync(), j.file.Close()) }
