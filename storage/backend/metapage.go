package backend

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os" //determinism:ok bbolt maps a real file and takes an *os.File

	"github.com/quorumkv/quorumkv/internal/env"
)

// A commit of bbolt writes over pages that only the state before the last commit needed, and then over that state's meta page.
// Until it is done, the newest meta page is all that leads to a whole state. The system's memory may have that page, and the
// disk may have lost it since: a commit that is cut off would then leave no state at all, or a damaged one.
//
// So before a commit writes anything the page is read from the disk. If the disk has lost it, it is written again and synced.
// That is one read of 4 KiB, some 0.1 ms, beside the two syncs of a commit; no client waits for it.

// metaPage is the newest one, which the next commit does not write.
type metaPage struct {
	disk    disk // nil if the state is on a RAM disk
	at      int64
	content []byte // as it was committed; nil if that is not known
	mended  bool   // see Mended
}

// disk is the state file as the disk has it.
type disk interface {
	io.ReaderAt // past the page cache, if the system can do that
	io.WriterAt
	Sync() error
}

type diskFile struct{ *os.File }

func (f diskFile) ReadAt(p []byte, off int64) (int, error) { return env.ReadPastCache(f.File, p, off) }

// noteNewest takes note of the newest meta page while memory has it as it was written. The mapping is no place to compare
// with later: the system may drop a page from memory and read it again from the disk.
func (h *handle) noteNewest() {
	s := &h.newest
	if s.content = nil; s.disk == nil {
		return
	}
	at, err := h.newestMeta()
	page := make([]byte, h.pageSize)
	if err == nil {
		_, err = h.file.ReadAt(page, at)
	}
	if err == nil { // else the next commit goes without the check
		s.at, s.content = at, page
	}
}

// secureNewest returns once the disk has the newest meta page. Its errors are those of Commit.
func (h *handle) secureNewest() error {
	s := &h.newest
	if s.content == nil || !s.lost() {
		return nil
	}
	_, err := s.disk.WriteAt(s.content, s.at)
	if errors.Is(err, os.ErrClosed) { // so the difference may be the work of another handle
		return ErrClosed
	}
	if err == nil {
		err = s.disk.Sync()
	}
	if err == nil {
		// Not every file system shows past its cache what was just synced. That is no reason to give up a state.
		s.mended = s.mended || !s.lost()
		return nil
	}
	err = fmt.Errorf("rewrite the latest meta page, which the disk lost: %w", classify(err))
	if refusedForSpace(err) {
		return fmt.Errorf("%w: %w", env.ErrNoSpace, err)
	}
	h.failed = err
	return err
}

// lost reports whether the disk has something else, or cannot read it. Any other error says nothing about the page.
func (s *metaPage) lost() bool {
	page := make([]byte, len(s.content))
	_, err := s.disk.ReadAt(page, s.at)
	return errors.Is(err, env.ErrUnreadable) || err == nil && !bytes.Equal(page, s.content)
}

// Mended reports whether a Commit since the last call found that the disk had lost the newest meta page, and has written it
// again.
func (d *DB) Mended() bool {
	mended := d.newest.mended
	d.newest.mended = false
	return mended
}
