// Package convert reads snapshot files, as etcd 3.4 to 3.7 and QuorumKV write them, and makes new clusters of what is in them.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// A snapshot is a bbolt file with the SHA-256 of all that precedes it at its end. [Open] reads it once in order, which verifies it and
// brings it into the page cache: bbolt's mapping reads it page by page, ten times more slowly. The file is never changed.
//
// [Source.Found] writes every row anew. The revisions, versions and leases of the keys stay as they are, and so does their history, so
// that HashKV is equal. Users and roles are taken over, too. Everything else begins anew: members, alarms, and what the log has led to. Not more than some 16 MB of values
// are in memory at a time.
//
// Which revision the new cluster begins with, [Revisions] says.
package convert

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// File is a snapshot file, open for reading. [os.File] is one.
type File interface {
	io.ReaderAt
	// Name is its operating-system path.
	Name() string
}

// Source is a snapshot file that was read once.
type Source struct {
	file *backend.Foreign
	size int64
	sum  [sha256.Size]byte
	// Unverified is why nothing proves that the file is as it was written, ErrNoSum or ErrWrongSum, or nil.
	Unverified error
}

// Open reads a file of that size. The errors of this package say why it is refused. Those that [Source.Unverified] may have are none
// with anyway set. read is called with the size of every part that was read.
func Open(file File, size int64, anyway bool, read func(bytes int)) (s *Source, err error) {
	s = new(Source)
	if s.size, err = extent(file, size); err != nil {
		return nil, err
	}
	if s.sum, s.Unverified, err = verify(file, size, read); err != nil {
		return nil, err
	}
	if s.Unverified != nil && !anyway {
		return nil, s.Unverified
	}
	if s.file, err = backend.OpenForeign(file.Name()); err != nil {
		return nil, ofFile(err)
	}
	return s, nil
}

// extent returns how many bytes the pages take of a file of that size, which must have them all.
func extent(file io.ReaderAt, size int64) (pages int64, err error) {
	pages, err = backend.Extent(file)
	switch {
	case errors.Is(err, backend.ErrNewBolt):
		return 0, fmt.Errorf("%w: %w", ErrNewFormat, err)
	case errors.Is(err, backend.ErrNoBolt):
		return 0, ErrNoSnapshot
	case err != nil:
		return 0, err
	}
	if content := contentBytes(size); content < pages || content%sector != 0 {
		return 0, fmt.Errorf("%w: it has %d of %d bytes", ErrCutOff, size, pages+sha256.Size)
	}
	return pages, nil
}

// sector divides the size of every page. So a file whose size leaves the size of a SHA-256 ends with one, as etcd tells it, too.
const sector = 512

// HasSum tells by the size of a file whether a SHA-256 ends it.
func HasSum(size int64) bool { return size%sector == sha256.Size }

// contentBytes is the size of a file without its SHA-256.
func contentBytes(size int64) int64 {
	if HasSum(size) {
		return size - sha256.Size
	}
	return size
}

// verify reads a file of that size once in order, and compares the SHA-256 of its content with the one at its end. unverified is
// ErrNoSum, ErrWrongSum or nil. read is called with the size of every part that was read.
func verify(file io.ReaderAt, size int64, read func(bytes int)) (sum [sha256.Size]byte, unverified, err error) {
	content, h, buffer := contentBytes(size), sha256.New(), make([]byte, 1<<20)
	for at := int64(0); at < content; at += int64(len(buffer)) {
		n, err := io.CopyBuffer(h, io.NewSectionReader(file, at, min(int64(len(buffer)), content-at)), buffer)
		if err != nil {
			return sum, nil, err
		}
		read(int(n))
	}
	h.Sum(sum[:0])
	if !HasSum(size) {
		return sum, ErrNoSum, nil
	}
	var stored [sha256.Size]byte
	if _, err := file.ReadAt(stored[:], content); err != nil && !errors.Is(err, io.EOF) {
		return sum, nil, err
	}
	if stored != sum {
		return sum, ErrWrongSum, nil
	}
	return sum, nil, nil
}

// SHA256 is that of the file's content, in hexadecimal.
func (s *Source) SHA256() string { return hex.EncodeToString(s.sum[:]) }

// Close closes the file.
func (s *Source) Close() error { return s.file.Close() }
