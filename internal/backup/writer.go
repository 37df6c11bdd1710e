package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	fileBytes = 16 << 20 // after which a new file begins
	fileAge   = time.Hour
)

// ErrTakenOver means that another run writes to the same backup.
var ErrTakenOver = errors.New("another run has taken over this backup")

// writer appends to the files of a chain. It writes no file that another run has begun.
type writer struct {
	dir string

	mu     sync.Mutex // guards all below
	file   *os.File
	number int
	opened time.Time
	size   int64
	buffer []byte
	last   int64 // the newest revision that is written
	synced int64 // the newest that is on the disk
	dirty  bool
}

// newWriter begins a file. last is the newest revision that the chain has.
func newWriter(dir string, number int, last int64) (*writer, error) {
	w := &writer{dir: dir, number: number - 1, last: last, synced: last}
	return w, w.begin()
}

// begin begins the next file.
func (w *writer) begin() error {
	name := filepath.Join(w.dir, chain.RevsName(w.number+1))
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: %s already exists", ErrTakenOver, name)
	}
	if err != nil {
		return err
	}
	if _, err = file.WriteString(chain.Magic); err == nil {
		err = atomicfile.SyncDir(w.dir)
	}
	if err != nil { // it has nothing, and would count as another run
		return errors.Join(err, file.Close(), os.Remove(name))
	}
	w.file, w.opened, w.size = file, time.Now(), int64(len(chain.Magic))
	w.number++
	return nil
}

// append writes a revision with the leases that it needs.
func (w *writer) append(records ...chain.Record) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.size >= fileBytes || time.Since(w.opened) >= fileAge {
		if err := w.finish(); err != nil {
			return err
		}
		if err := w.begin(); err != nil {
			return err
		}
	}
	w.buffer = w.buffer[:0]
	last := w.last
	for _, r := range records {
		var err error
		if w.buffer, err = r.Append(w.buffer); err != nil {
			return err
		}
		last = max(last, r.Number())
	}
	n, err := w.file.Write(w.buffer)
	w.size += int64(n)
	if err != nil {
		return err
	}
	if cap(w.buffer) > fileBytes {
		w.buffer = nil
	}
	w.last, w.dirty = last, true
	return nil
}

// sync brings all that was written to the disk.
func (w *writer) sync() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.flush()
}

func (w *writer) flush() error {
	if !w.dirty {
		return nil
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	w.synced, w.dirty = w.last, false
	return nil
}

func (w *writer) finish() error { return errors.Join(w.flush(), w.file.Close()) }

func (w *writer) close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.finish()
}

// superseded tells whether another run has begun a file behind this writer's.
func (w *writer) superseded() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return exists(filepath.Join(w.dir, chain.RevsName(w.number+1)))
}

func (w *writer) revisions() (last, synced int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last, w.synced
}
