package backend

import (
	"os" //determinism:ok bbolt maps a real file and takes an *os.File
	"unsafe"

	"go.etcd.io/bbolt"
)

// bbolt tells the system that its mapping is read at random. So of what is not in memory, the system reads each page by itself: ten times
// slower than the same pages in order. Whoever reads much of a file has it read in blocks before.

// blockBytes is the size of one read.
const blockBytes = 1 << 20

// readAhead brings a whole file in: bbolt goes over all pages when it opens one for writing.
func readAhead(file *os.File) {
	info, err := file.Stat()
	if err != nil {
		return // whoever opens it finds out
	}
	for at := int64(0); at < info.Size(); at += blockBytes {
		bringIn(file, at)
	}
}

// Scan is a cursor for whoever reads much of a bucket in order. It has the system read every block of the file that it gets to.
type Scan struct {
	cursor *bbolt.Cursor
	file   *os.File
	mapped uintptr // where the file begins in memory; it stays there while the transaction is open
	size   int64
	read   []bool // by block
}

// Scan returns a cursor for a read transaction of this file. Its methods are those of bbolt's.
func (d *DB) Scan(tx *bbolt.Tx, bucket []byte) *Scan {
	return d.handleOf(tx).resumeScan(tx, bucket, new([]bool))
}

// resumeScan returns a Scan that skips the blocks in read, and adds to them.
func (h *handle) resumeScan(tx *bbolt.Tx, bucket []byte, read *[]bool) *Scan {
	size := tx.Size()
	*read = append(*read, make([]bool, max(0, int(size/blockBytes)+1-len(*read)))...)
	return &Scan{cursor: tx.Bucket(bucket).Cursor(), file: h.file, mapped: h.bolt.Info().Data, size: size, read: *read}
}

func (s *Scan) First() (key, value []byte)           { return s.reach(s.cursor.First()) }
func (s *Scan) Seek(from []byte) (key, value []byte) { return s.reach(s.cursor.Seek(from)) }
func (s *Scan) Next() (key, value []byte)            { return s.reach(s.cursor.Next()) }

// reach has the block read that a row begins in. Rows of a small bucket may be outside of the mapping.
func (s *Scan) reach(key, value []byte) ([]byte, []byte) {
	at := uintptr(unsafe.Pointer(unsafe.SliceData(key))) - s.mapped
	if len(key) == 0 || at >= uintptr(s.size) || s.read[at/blockBytes] {
		return key, value
	}
	s.read[at/blockBytes] = true
	bringIn(s.file, int64(at/blockBytes*blockBytes))
	return key, value
}
