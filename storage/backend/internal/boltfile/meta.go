package boltfile

import (
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
)

// Offsets of the fields of a meta page, counted from the end of the page header.
const (
	metaMagicAt    = 0
	metaVersionAt  = 4
	metaPageSizeAt = 8
	metaRootAt     = 16
	metaFreelistAt = 32
	metaPagesAt    = 40
	metaTxIDAt     = 48
	metaChecksumAt = 56
	metaBytes      = 64
)

// meta is the encoded content of a meta page.
type meta [metaBytes]byte

func (m *meta) get(at int) int64        { return int64(native.Uint64(m[at:])) }
func (m *meta) set(at int, value int64) { native.PutUint64(m[at:], uint64(value)) }

func (m *meta) pageSize() int64 { return int64(native.Uint32(m[metaPageSizeAt:])) }
func (m *meta) pages() int64    { return m.get(metaPagesAt) }
func (m *meta) txID() int64     { return m.get(metaTxIDAt) }

func (m *meta) checksum() uint64 {
	sum := fnv.New64a()
	sum.Write(m[:metaChecksumAt])
	return sum.Sum64()
}

// tree returns the tree of bucket names that m points to.
func (m *meta) tree(file io.ReaderAt) Tree {
	return Tree{File: file, PageSize: m.pageSize(), Pages: m.pages(), Root: m.get(metaRootAt)}
}

// appendPage appends the page header and m with a fresh checksum, without padding.
func (m *meta) appendPage(b []byte) []byte {
	b = appendPageHeader(b, uint64(m.txID())%MetaPages, kindMeta, 0, 0)
	return native.AppendUint64(append(b, m[:metaChecksumAt]...), m.checksum())
}

// MetaOffset returns the file offset of the meta page that a transaction writes. Transactions alternate between the two meta pages.
func MetaOffset(txID uint64, pageSize int64) int64 { return int64(txID%MetaPages) * pageSize }

// Extent returns the size of all pages in bytes, according to the current meta page. A truncated file is shorter. The error matches
// ErrNotBolt or ErrUnknownVersion, unless the file cannot be read.
func Extent(file io.ReaderAt) (bytes int64, err error) {
	m, err := currentMeta(file)
	return m.pageSize() * m.pages(), err
}

// PageSize returns the page size of a file. The error matches ErrCorrupt.
func PageSize(file io.ReaderAt) (int64, error) {
	m, err := plausibleMeta(file)
	return m.pageSize(), err
}

// NewestMeta returns the offset and size of the meta page that the last commit wrote. The error matches ErrCorrupt.
func NewestMeta(file io.ReaderAt) (offset, size int64, err error) {
	m, err := plausibleMeta(file)
	return MetaOffset(uint64(m.txID()), m.pageSize()), m.pageSize(), err
}

// plausibleMeta returns the current meta page if its page size and page count are within bounds. The error matches ErrCorrupt.
func plausibleMeta(file io.ReaderAt) (meta, error) {
	m, err := currentMeta(file)
	if err != nil {
		return m, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if m.pageSize() < MinPageSize || m.pageSize() > maxPageSize || m.pages() < minPages || m.pages() > trustedPages && !m.fits(file) {
		return m, fmt.Errorf("%d pages of %d bytes: %w", m.pages(), m.pageSize(), ErrCorrupt)
	}
	return m, nil
}

// fits reports whether the file has the last page that m counts.
func (m *meta) fits(file io.ReaderAt) bool {
	return m.pages() <= math.MaxInt64/m.pageSize() && readFull(file, make([]byte, 1), m.pages()*m.pageSize()-1)
}

// currentMeta returns the meta page that bbolt would choose.
func currentMeta(file io.ReaderAt) (meta, error) {
	m, err := readMeta(file, 0)
	if err == nil {
		if second, err := readMeta(file, m.pageSize()); err == nil && second.txID() > m.txID() {
			m = second
		}
		return m, nil
	}
	// Without the first meta page the page size is unknown, so look for the second meta page at every possible offset.
	for at := int64(MinPageSize); at <= maxPageSize && errors.Is(err, ErrNotBolt); at *= 2 {
		m, err = readMeta(file, at)
	}
	return m, err
}

func readMeta(file io.ReaderAt, at int64) (meta, error) {
	var m meta
	if _, err := file.ReadAt(m[:], at+pageHeaderBytes); err != nil {
		if errors.Is(err, io.EOF) {
			err = ErrNotBolt
		}
		return meta{}, err
	}
	if native.Uint32(m[metaMagicAt:]) != magic {
		return meta{}, ErrNotBolt
	}
	if v := native.Uint32(m[metaVersionAt:]); v != version {
		return meta{}, fmt.Errorf("%w: %d", ErrUnknownVersion, v)
	}
	if native.Uint64(m[metaChecksumAt:]) != m.checksum() {
		return meta{}, fmt.Errorf("%w: checksum of the meta page at %d", ErrNotBolt, at)
	}
	return m, nil
}
