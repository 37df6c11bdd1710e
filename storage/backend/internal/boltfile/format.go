// Package boltfile reads and writes version 2 of bbolt's file format without bbolt. The format is private to bbolt, so all code that
// depends on it is in this package. docs/decisions/0014-what-we-rely-on-in-dependencies.md says what to check when bbolt is upgraded.
//
// bbolt's own API falls short in three ways:
//
//   - bbolt trusts its pages. It follows a corrupt page wherever it points, even in a cycle until memory runs out, and recover does not
//     help against that. [CheckStructure], [CheckTree], [ReadRows] and [Cursor] validate each page before they follow it. They use ReadAt,
//     which for a single pass is also much faster than a memory map.
//   - bbolt updates a file in place, in any page order. [Writer] produces a file sequentially, so a snapshot can be streamed while it is
//     built.
//   - bbolt scans all pages when it opens a file without a freelist. [Usage] collects the same information during a scan that the caller
//     needs anyway, and [Usage.Freelist] encodes it for bbolt.
//
// # Format
//
// A file is an array of pages. Pages 0 and 1 are meta pages, and the valid one with the higher transaction ID is current. It points to a
// B+tree whose keys are the bucket names, and each bucket is another B+tree. Integers are in the machine's byte order. Sizes are in bytes:
//
//	page header     16  page ID 8, kind 2, element count 2, overflow page count 4
//	meta            64  magic 4, version 4, page size 4, flags 4, bucket header 16, freelist page ID 8, page count 8,
//	                    transaction ID 8, FNV-1a checksum of the preceding fields 8
//	leaf element    16  flags 4, key offset 4, key size 4, value size 4
//	branch element  16  key offset 4, key size 4, child page ID 8
//	bucket header   16  root page ID 8, sequence 8
//	freelist entry   8  page ID
//
// Keys and values follow the elements of their page, and a key offset is relative to its element. The value of a bucket name is a bucket
// header. A root page ID of 0 marks an inline bucket, whose only page follows the header.
package boltfile

import (
	"encoding/binary"
	"errors"
)

// Package backend exports these errors as ErrDamaged, ErrNoBolt and ErrNewBolt.
var (
	ErrCorrupt        = errors.New("state is damaged")
	ErrNotBolt        = errors.New("not a bbolt file")
	ErrUnknownVersion = errors.New("unknown version of bbolt's file format")
)

const (
	// MetaPages is the number of meta pages at the start of every file.
	MetaPages = 2
	// MinPageSize is the smallest page size that bbolt supports.
	MinPageSize = 1 << 10
	maxPageSize = 64 << 10

	// minPages counts the meta pages, a freelist page and the root page of an empty file.
	minPages = MetaPages + 2
	// trustedPages bounds what a corrupt meta page can make a reader allocate. A higher page count is accepted only if the file is that long.
	trustedPages = 1 << 30

	magic   = 0xED0CDAED
	version = 2

	pageHeaderBytes   = 16
	elementBytes      = 16
	bucketHeaderBytes = 16

	kindBranch   = 0x01
	kindLeaf     = 0x02
	kindMeta     = 0x04
	kindFreelist = 0x10

	// bucketFlag marks a leaf element whose value is a bucket header.
	bucketFlag = 0x01
)

var native = binary.NativeEndian

// pageHeader is the encoded start of a page.
type pageHeader [pageHeaderBytes]byte

func (h *pageHeader) id() uint64      { return native.Uint64(h[:]) }
func (h *pageHeader) kind() uint16    { return native.Uint16(h[8:]) }
func (h *pageHeader) elements() int64 { return int64(native.Uint16(h[10:])) }

// pages is the number of pages that the page occupies, including its overflow pages.
func (h *pageHeader) pages() int64 { return 1 + int64(native.Uint32(h[12:])) }

func appendPageHeader(b []byte, id uint64, kind uint16, elements, overflow int) []byte {
	b = native.AppendUint64(b, id)
	b = native.AppendUint16(b, kind)
	b = native.AppendUint16(b, uint16(elements))
	return native.AppendUint32(b, uint32(overflow))
}

// appendBucketHeader appends the header of a bucket whose sequence is 0.
func appendBucketHeader(b []byte, root uint64) []byte {
	return native.AppendUint64(native.AppendUint64(b, root), 0)
}
