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

// readAhead brings a whole file in. Opening it for writing reads all pages in key order, which is not their order in the file.
func readAhead(file *os.File) {
	info, err := file.Stat()
	if err != nil {
		return // whoever opens it finds out
	}
	for at := int64(0); at < info.Size(); at += blockBytes {
		bringIn(file, at, blockBytes)
	}
}

// prefetchBytes is the size from which a value is worth a system call instead of a page fault for each page.
const prefetchBytes = 16 << 10

// clusterBytes is the part of the file that is read at once when a commit deletes rows from two of its pages.
const clusterBytes = 128 << 10

// prefetchingSeek returns a Cursor.Seek that has the system read what a commit needs to delete the row.
//
// Rows are deleted in the order in which they were written, so their pages tend to be neighbors. A cluster is read only at its second page,
// which keeps scattered deletes from reading much more than they need. A leaf has at least two rows, so the commit also copies the
// large values next to a large row.
func (h *handle) prefetchingSeek(tx *bbolt.Tx, bucket *bbolt.Bucket) func(target []byte) (key, value []byte) {
	cursor, mapped := bucket.Cursor(), h.bolt.Info().Data
	prefetch := func(_, value []byte) {
		if len(value) >= prefetchBytes {
			bringIn(h.file, int64(uintptr(unsafe.Pointer(&value[0]))-mapped), int64(len(value)))
		}
	}
	const requested = -1
	firstPage := map[int64]int64{} // by cluster
	return func(target []byte) (key, value []byte) {
		key, value = cursor.Seek(target)
		if offset := uintptr(unsafe.Pointer(unsafe.SliceData(key))) - mapped; offset < uintptr(tx.Size()) { // a small bucket is a copy
			cluster, page := int64(offset)/clusterBytes, int64(offset)/int64(h.pageSize)
			if first, seen := firstPage[cluster]; !seen {
				firstPage[cluster] = page
			} else if first != page && first != requested {
				firstPage[cluster] = requested
				bringIn(h.file, cluster*clusterBytes, clusterBytes)
			}
		}
		if len(value) >= h.pageSize {
			prefetch(cursor.Prev())
			cursor.Seek(target)
			prefetch(cursor.Next())
		}
		return key, value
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
	bringIn(s.file, int64(at/blockBytes*blockBytes), blockBytes)
	return key, value
}
