package backend

import (
	"bytes"
	"fmt"
	"io"

	"go.etcd.io/bbolt"
)

// pageTree reads the pages of a bbolt file in the order of their keys, and checks where they lead. bbolt follows a rotten page wherever it
// points, also in a circle, until there is no memory left, and no recover helps against that. So every page may be reached once, has to be one
// of a tree, and must hold what it says.
type pageTree struct {
	file            io.ReaderAt
	pageSize, pages int64
	reached         []bool
	// enter tells by the name of a bucket what its rows are for. nil: there is nothing to read but pages.
	enter func(bucket []byte) Row
	// leaveOut tells of the bucket entered last, by its root, whether its pages are not to be read. It may be nil.
	leaveOut func(root int64) bool
	// levels are the pages that are being read, from a root down, and below them the memory of earlier ones.
	levels []level
	depth  int
	order  order
	// pagesOnly: nothing is said of the keys.
	pagesOnly bool
}

// order is what the keys of a bucket must follow: those of its rows, and those in the pages above, each of which is above all rows of the pages
// before, and not above the first one of the page that it leads to. bbolt searches by them.
type order struct {
	last   []byte
	begun  bool
	leaves bool // last is that of a row
}

// follow reports whether a key may come next.
func (o *order) follow(key []byte, leaves bool) bool {
	c := bytes.Compare(o.last, key)
	ok := !o.begun || c < 0 || c == 0 && !o.leaves
	o.last, o.begun, o.leaves = append(o.last[:0], key...), true, leaves
	return ok
}

// level is a page that is being read, or a small bucket, which is a page inside the row of its name.
type level struct {
	// Each level has a window of its own, because in a file that was written in order the pages of a level follow each other.
	window
	kind     uint16
	from, to int64 // where its elements begin, and where it ends
	elements []byte
	next     int64 // element
}

// window is a part of the file, from an offset on. It grows while it moves on to what follows.
type window struct {
	content []byte
	from    int64
}

// Row gets the rows of a bucket, in the order of its pages. Both slices are valid until it returns.
type Row func(key, value []byte) error

// mostWindow bounds what is read ahead. It fits into the caches of a processor, where its rows are looked at next.
const mostWindow = 256 << 10

// checkTree follows all pages from the newest meta page, whatever their keys are. The error matches ErrDamaged.
func checkTree(file io.ReaderAt) error { return walkTree(file, nil) }

// ReadRows gives the rows of a bbolt file without mapping it: for a file that is read once, the mapping costs far more than the reads.
// enter returns what gets those of a bucket, or nil to leave it out. The error matches ErrDamaged, or is that of a Row.
func ReadRows(file io.ReaderAt, enter func(bucket []byte) Row) error { return walkTree(file, enter) }

// CheckTree reads every page of the open file without bbolt, and checks the structure and the order of keys. It also works on a lost
// handle. The error matches ErrDamaged or ErrClosed.
func (d *DB) CheckTree() error {
	everyRow := func([]byte) Row { return anyRow }
	if d.Lost() {
		return ReadRows(d.file, everyRow) // no commit can reuse pages any more
	}
	return d.Read(func(tx *bbolt.Tx) error {
		// The walk starts at the transaction's root: commits may reuse the pages of any newer state.
		t := newPageTree(d.file, int64(d.pageSize), tx.Size()/int64(d.pageSize))
		t.enter = everyRow
		return t.walk(int64(tx.Cursor().Bucket().Root()))
	})
}

func walkTree(file io.ReaderAt, enter func(bucket []byte) Row) error {
	m, err := soundMeta(file)
	if err != nil {
		return err
	}
	t := newPageTree(file, m.pageSize, m.pages)
	t.enter, t.pagesOnly = enter, enter == nil
	return t.walk(m.root)
}

// soundMeta is the newest meta page, if the file can be what it says.
func soundMeta(file io.ReaderAt) (boltMeta, error) {
	m, err := newestBoltMeta(file)
	if err != nil {
		return m, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if m.pageSize < smallestPage || m.pageSize > largestPage || m.pages < firstTreePage || m.pages > maxPages {
		return m, fmt.Errorf("%d pages of %d bytes: %w", m.pages, m.pageSize, ErrDamaged)
	}
	return m, nil
}

// maxPages is that of 4 TiB, far more than any store has.
const maxPages = 1 << 30

func newPageTree(file io.ReaderAt, pageSize, pages int64) *pageTree {
	return &pageTree{file: file, pageSize: pageSize, pages: pages, reached: make([]bool, pages)}
}

// walk reads all buckets, whose names are below that page.
func (t *pageTree) walk(root int64) error {
	if err := t.open(root); err != nil {
		return err
	}
	return t.rows(0, nil)
}

// rows gives row what is in the pages that were opened above a depth. Without row it reads the buckets among them.
func (t *pageTree) rows(above int, row Row) error {
	for {
		e, more, err := t.next(above)
		if err != nil || !more {
			return err
		}
		switch {
		case row != nil:
			var b []byte
			if b, err = t.row(e); err == nil {
				err = row(b[:e.keyBytes], b[e.keyBytes:])
			}
		case e.bucket:
			err = t.bucket(e)
		}
		if err != nil {
			return err
		}
	}
}

// rowPlace is where a row is in the file: its key, and its value behind that.
type rowPlace struct {
	bucket                   bool
	at, keyBytes, valueBytes int64
}

// next returns the next row in the pages that were opened above a depth. There are no more once all of them are read.
func (t *pageTree) next(above int) (e rowPlace, more bool, err error) {
	for t.depth > above {
		l := &t.levels[t.depth-1]
		at := l.next * elementBytes
		if at == int64(len(l.elements)) {
			t.depth--
			continue
		}
		l.next++
		b, begin := l.elements[at:], l.from+at
		if l.kind == kindBranch {
			child := int64(native.Uint64(b[8:]))
			if err := t.follow(begin+int64(native.Uint32(b)), int64(native.Uint32(b[4:]))); err != nil {
				return e, false, err
			}
			if err := t.open(child); err != nil {
				return e, false, err
			}
			continue
		}
		e = rowPlace{
			bucket: native.Uint32(b)&bucketFlag != 0,
			at:     begin + int64(native.Uint32(b[4:])), keyBytes: int64(native.Uint32(b[8:])), valueBytes: int64(native.Uint32(b[12:])),
		}
		if e.at+e.keyBytes+e.valueBytes > l.to {
			return e, false, l.damaged()
		}
		return e, true, t.follow(e.at, e.keyBytes)
	}
	return e, false, nil
}

// follow checks a key of the page that is being read, if rows are read at all.
func (t *pageTree) follow(at, keyBytes int64) error {
	l := &t.levels[t.depth-1]
	if at+keyBytes > l.to {
		return l.damaged()
	}
	if t.pagesOnly {
		return nil
	}
	key, err := t.bytes(at, keyBytes)
	if err == nil && !t.order.follow(key, l.kind == kindLeaf) {
		err = fmt.Errorf("keys are out of order in the page up to %d: %w", l.to, ErrDamaged)
	}
	return err
}

// row reads a row of a bucket. It is valid until the next call of next.
func (t *pageTree) row(e rowPlace) ([]byte, error) {
	if e.bucket { // etcd has none inside others
		return nil, t.levels[t.depth-1].damaged()
	}
	return t.bytes(e.at, e.keyBytes+e.valueBytes)
}

func (l *level) damaged() error {
	return fmt.Errorf("page up to %d, kind %x, with %d elements: %w", l.to, l.kind, len(l.elements)/elementBytes, ErrDamaged)
}

// open goes down to a page.
func (t *pageTree) open(number int64) error {
	if number < freeListPage || number >= t.pages {
		return fmt.Errorf("page %d of %d is out of place: %w", number, t.pages, ErrDamaged)
	}
	t.descend()
	var head [pageHeadBytes]byte
	if err := t.read(head[:], number*t.pageSize); err != nil {
		return err
	}
	end := number + 1 + int64(native.Uint32(head[12:]))
	if int64(native.Uint64(head[:])) != number || end > t.pages {
		return fmt.Errorf("page %d calls itself %d: %w", number, native.Uint64(head[:]), ErrDamaged)
	}
	for i := number; i < end; i++ {
		if t.reached[i] {
			return fmt.Errorf("page %d is there twice: %w", i, ErrDamaged)
		}
		t.reached[i] = true
	}
	return t.look(number*t.pageSize, end*t.pageSize, head)
}

func (t *pageTree) descend() {
	if t.depth == len(t.levels) {
		t.levels = append(t.levels, level{})
	}
	t.depth++
}

// look reads the elements of a page.
func (t *pageTree) look(at, to int64, head [pageHeadBytes]byte) error {
	l := &t.levels[t.depth-1]
	count := int64(native.Uint16(head[10:]))
	l.kind, l.from, l.to, l.next = native.Uint16(head[8:]), at+pageHeadBytes, to, 0
	if l.kind != kindLeaf && (l.kind != kindBranch || count == 0) || l.from+count*elementBytes > to {
		return fmt.Errorf("page at %d, kind %x, with %d elements: %w", at, l.kind, count, ErrDamaged)
	}
	b, err := t.bytes(l.from, count*elementBytes)
	l.elements = append(l.elements[:0], b...) // the window may move on for a large row
	return err
}

// bucket reads a bucket by its name and, behind it, the value of its row: the number of its root page, and something else that has 8
// bytes. If the number is 0, its only page follows.
func (t *pageTree) bucket(e rowPlace) error {
	var row Row
	if t.enter != nil {
		name, err := t.bytes(e.at, e.keyBytes)
		if err != nil {
			return err
		}
		if row = t.enter(name); row == nil {
			return nil
		}
	}
	var b [bucketHeadBytes + pageHeadBytes]byte
	at, above := e.at+e.keyBytes, t.depth
	if e.valueBytes < bucketHeadBytes {
		return fmt.Errorf("bucket of %d bytes: %w", e.valueBytes, ErrDamaged)
	}
	if err := t.read(b[:min(e.valueBytes, int64(len(b)))], at); err != nil {
		return err
	}
	var err error
	switch root := int64(native.Uint64(b[:])); {
	case root != 0 && t.leaveOut != nil && t.leaveOut(root):
		return nil
	case root != 0:
		err = t.open(root)
	case e.valueBytes < int64(len(b)):
		err = fmt.Errorf("bucket of %d bytes: %w", e.valueBytes, ErrDamaged)
	default:
		t.descend()
		err = t.look(at+bucketHeadBytes, at+e.valueBytes, [pageHeadBytes]byte(b[bucketHeadBytes:]))
	}
	if err != nil {
		return err
	}
	names := t.order
	t.order = order{}
	defer func() { t.order = names }()
	return t.rows(above, row)
}

const bucketHeadBytes = 16

func (t *pageTree) read(p []byte, at int64) error {
	b, err := t.bytes(at, int64(len(p)))
	copy(p, b)
	return err
}

// bytes returns a part of the file. It is valid until the next call on the same level.
func (t *pageTree) bytes(at, length int64) ([]byte, error) {
	w := &t.levels[t.depth-1].window
	if end := w.from + int64(len(w.content)); at < w.from || at+length > end {
		size := t.pageSize
		if gap := at - end; gap >= -t.pageSize && gap <= t.pageSize {
			size = max(size, min(2*int64(len(w.content)), mostWindow))
		}
		if err := w.load(t.file, at, max(size, length)); int64(len(w.content)) < length {
			return nil, fmt.Errorf("read %d bytes at %d: %w: %w", length, at, ErrDamaged, err)
		}
	}
	return w.content[at-w.from:][:length], nil
}

// load moves the window. At the end of the file it is shorter.
func (w *window) load(file io.ReaderAt, at, size int64) error {
	if int64(cap(w.content)) < size {
		w.content = make([]byte, size)
	}
	n, err := file.ReadAt(w.content[:size], at)
	w.content, w.from = w.content[:n], at
	return err
}
