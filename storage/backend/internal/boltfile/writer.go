package boltfile

import (
	"bytes"
	"fmt"
	"io"
)

const (
	// WriterPageSize is the page size of every file that a Writer produces. bbolt reads such files on all platforms.
	WriterPageSize = 4096

	// The pages that WriteHeader writes after the meta pages.
	freelistPage    = MetaPages
	bucketNamesPage = MetaPages + 1
	headerPages     = MetaPages + 2

	// minChildren is the minimum size of a branch page. bbolt fails in the next write transaction that touches a smaller one.
	minChildren = 2
	// maxPaddingFraction bounds the padding of a leaf, as a fraction of its content.
	maxPaddingFraction = 16
)

// Writer writes a new file sequentially. The header comes first, but holds the page count and the root page of each bucket. So the caller
// makes two passes over the same rows: the first with [NewCounter] to learn these numbers, and the second with [NewWriter].
type Writer struct {
	out    io.Writer // nil if the Writer only counts
	nextID uint64
	buffer []byte
}

// Bucket is the name and the root page of a written bucket.
type Bucket struct {
	Name []byte
	Root uint64
}

// NewCounter returns a Writer that assigns page IDs and writes nothing. It needs no call of WriteHeader.
func NewCounter() *Writer { return &Writer{nextID: headerPages} }

// NewWriter returns a Writer whose first call must be WriteHeader.
func NewWriter(out io.Writer) *Writer { return &Writer{out: out} }

// Pages returns the number of pages so far.
func (w *Writer) Pages() uint64 { return w.nextID }

// WriteHeader writes the meta pages, an empty freelist and the bucket names. pages is the page count of the finished file. The buckets
// must be sorted by name and fit into one page.
func (w *Writer) WriteHeader(pages uint64, buckets []Bucket) error {
	var m meta
	native.PutUint32(m[metaMagicAt:], magic)
	native.PutUint32(m[metaVersionAt:], version)
	native.PutUint32(m[metaPageSizeAt:], WriterPageSize)
	m.set(metaRootAt, bucketNamesPage)
	m.set(metaFreelistAt, freelistPage)
	m.set(metaPagesAt, int64(pages))
	for txID := range int64(MetaPages) {
		m.set(metaTxIDAt, txID)
		if err := w.writePadded(m.appendPage(w.buffer[:0]), 1); err != nil {
			return err
		}
	}
	if err := w.writePadded(appendPageHeader(w.buffer[:0], freelistPage, kindFreelist, 0, 0), 1); err != nil {
		return err
	}
	names := newPage(kindLeaf)
	for _, b := range buckets {
		names.add(element{flags: bucketFlag, key: b.Name, value: appendBucketHeader(nil, b.Root)})
	}
	w.nextID = bucketNamesPage
	_, err := w.writePage(&names)
	return err
}

// writePage writes p with its overflow pages, and returns its page ID.
func (w *Writer) writePage(p *page) (id uint64, err error) {
	id = w.nextID
	pages := (p.size + WriterPageSize - 1) / WriterPageSize
	w.nextID += uint64(pages)
	if w.out == nil {
		return id, nil
	}
	b := appendPageHeader(w.buffer[:0], id, p.kind, len(p.elements), pages-1)
	nextKey := pageHeaderBytes + elementBytes*len(p.elements)
	for i := range p.elements {
		e := &p.elements[i]
		keyOffset := uint32(nextKey - len(b))
		if p.kind == kindBranch {
			b = native.AppendUint32(b, keyOffset)
			b = native.AppendUint32(b, uint32(len(e.key)))
			b = native.AppendUint64(b, e.child)
		} else {
			b = native.AppendUint32(b, e.flags)
			b = native.AppendUint32(b, keyOffset)
			b = native.AppendUint32(b, uint32(len(e.key)))
			b = native.AppendUint32(b, uint32(len(e.value)))
		}
		nextKey += len(e.key) + len(e.value)
	}
	for i := range p.elements {
		b = append(append(b, p.elements[i].key...), p.elements[i].value...)
	}
	return id, w.writePadded(b, pages)
}

// writePadded pads b with zeros to a number of pages and writes it. b becomes the buffer for the next page.
func (w *Writer) writePadded(b []byte, pages int) error {
	b = append(b, make([]byte, pages*WriterPageSize-len(b))...)
	w.buffer = b
	_, err := w.out.Write(b)
	return err
}

// page is a leaf or branch page that is being filled.
type page struct {
	kind     uint16
	elements []element
	size     int // encoded, in bytes
}

// element is a row of a leaf page, or a child of a branch page.
type element struct {
	flags      uint32
	key, value []byte
	child      uint64
}

func (e *element) size() int { return elementBytes + len(e.key) + len(e.value) }

func newPage(kind uint16) page { return page{kind: kind, size: pageHeaderBytes} }

// accepts reports whether e goes into this page. A page below its minimum element count accepts any size, and gets overflow pages. So does a
// leaf that would need much padding: it takes more rows until the padding is small, which is the case from 64 KiB on.
func (p *page) accepts(e *element) bool {
	if padding := -p.size & (WriterPageSize - 1); p.kind == kindLeaf && padding > p.size/maxPaddingFraction {
		return true
	}
	minimum := 1
	if p.kind == kindBranch {
		minimum = minChildren + 1 // the last child moves to the next page, see BucketWriter.insert
	}
	return len(p.elements) < minimum || p.size+e.size() <= WriterPageSize
}

func (p *page) add(e element) {
	p.elements = append(p.elements, e)
	p.size += e.size()
}

func (p *page) removeLast() element {
	last := len(p.elements) - 1
	e := p.elements[last]
	p.elements, p.size = p.elements[:last], p.size-e.size()
	return e
}

func (p *page) reset() { p.elements, p.size = p.elements[:0], pageHeaderBytes }

// BucketWriter bulk-loads the B+tree of one bucket from sorted rows, bottom up. It writes a page as soon as the page is full, so children
// precede their parent and only one page per level is in memory.
type BucketWriter struct {
	w       *Writer
	levels  []page // levels[0] is the leaf
	lastKey []byte
}

// NewBucket starts a bucket. The previous bucket must be finished.
func (w *Writer) NewBucket() *BucketWriter {
	return &BucketWriter{w: w, levels: []page{newPage(kindLeaf)}}
}

// Add adds a row. Both slices must stay unchanged until Finish returns. If the key is empty or not greater than the previous key, the
// error matches ErrCorrupt.
func (b *BucketWriter) Add(key, value []byte) error {
	if len(key) == 0 || bytes.Compare(key, b.lastKey) <= 0 {
		return fmt.Errorf("key %x after key %x: %w", key, b.lastKey, ErrCorrupt)
	}
	b.lastKey = key
	return b.insert(0, element{key: key, value: value})
}

// Finish writes the remaining pages and returns the ID of the root page.
func (b *BucketWriter) Finish() (root uint64, err error) {
	level := 0
	for ; level < len(b.levels)-1; level++ {
		if err := b.flush(level); err != nil {
			return 0, err
		}
	}
	return b.w.writePage(&b.levels[level])
}

func (b *BucketWriter) insert(level int, e element) error {
	if level == len(b.levels) {
		b.levels = append(b.levels, newPage(kindBranch))
	}
	p := &b.levels[level]
	if p.accepts(&e) {
		p.add(e)
		return nil
	}
	if p.kind == kindLeaf {
		if err := b.flush(level); err != nil {
			return err
		}
	} else {
		// e may be the last child of this level. Move a sibling to the new page, so that the page has minChildren.
		sibling := p.removeLast()
		if err := b.flush(level); err != nil {
			return err
		}
		b.levels[level].add(sibling)
	}
	b.levels[level].add(e)
	return nil
}

// flush writes the page of a level and inserts it into its parent.
func (b *BucketWriter) flush(level int) error {
	p := &b.levels[level]
	id, err := b.w.writePage(p)
	if err != nil {
		return err
	}
	firstKey := p.elements[0].key
	p.reset()
	return b.insert(level+1, element{key: firstKey, child: id})
}
