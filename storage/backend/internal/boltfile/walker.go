package boltfile

import (
	"bytes"
	"fmt"
	"io"
)

// walker traverses a tree depth first, with an explicit stack, and trusts nothing that it reads. It maintains these invariants:
//
//   - Every page is inside the file, carries its own ID and is visited at most once. So the walk ends, even if pages form a cycle.
//   - Every page is a leaf or a non-empty branch, and its elements, keys and values lie within the page.
//   - Keys ascend, unless ignoreKeys is set.
type walker struct {
	Tree
	visited []bool // by page ID

	// enter returns the function that receives the rows of a bucket, or nil to skip the bucket. If enter is nil, the walker visits the
	// pages of all buckets and reads no rows.
	enter func(bucket []byte) Row
	// skipRoot, if set, is called after enter for a bucket that is not inline. It reports whether to skip the bucket.
	skipRoot   func(root int64) bool
	ignoreKeys bool

	// stack[:depth] is the path from the root to the current page. The frames beyond it are kept for their buffers.
	stack []frame
	depth int
	order keyOrder
}

func newWalker(t Tree) *walker { return &walker{Tree: t, visited: make([]bool, t.Pages)} }

// frame is a page on the walker's stack, or the page of an inline bucket.
type frame struct {
	// Each tree level has its own read-ahead buffer, because the pages of one level are adjacent in a file that was written sequentially.
	buffer   readAhead
	kind     uint16
	from, to int64 // file offsets of the first element and of the end of the page
	elements []byte
	next     int64 // index of the next element
}

func (f *frame) corrupt() error {
	return fmt.Errorf("page up to %d, kind %x, with %d elements: %w", f.to, f.kind, len(f.elements)/elementBytes, ErrCorrupt)
}

// leafElement locates a row in the file. The value follows the key.
type leafElement struct {
	isBucket                 bool
	at, keyBytes, valueBytes int64
}

// keyOrder checks the keys of one bucket in the order of the walk. That includes the separator keys in branch pages, which bbolt's search
// relies on: a separator is greater than all rows before it, and at most the first key of its child.
type keyOrder struct {
	last      []byte
	started   bool
	lastIsRow bool
}

// accept reports whether key may follow the previous key.
func (o *keyOrder) accept(key []byte, isRow bool) bool {
	c := bytes.Compare(o.last, key)
	ok := !o.started || c < 0 || c == 0 && !o.lastIsRow
	o.last, o.started, o.lastIsRow = append(o.last[:0], key...), true, isRow
	return ok
}

// walkBuckets walks a tree of bucket names, and the buckets in it.
func (w *walker) walkBuckets() error {
	if err := w.push(w.Root); err != nil {
		return err
	}
	return w.drain(0, nil)
}

// drain walks until the stack is back at depth base, and passes each row to row. If row is nil, drain descends into buckets instead.
func (w *walker) drain(base int, row Row) error {
	for {
		e, ok, err := w.next(base)
		if err != nil || !ok {
			return err
		}
		switch {
		case row != nil:
			var key, value []byte
			if key, value, err = w.row(e); err == nil {
				err = row(key, value)
			}
		case e.isBucket:
			err = w.walkBucket(e)
		}
		if err != nil {
			return err
		}
	}
}

// next advances to the next leaf element. ok is false when the stack is back at depth base.
func (w *walker) next(base int) (e leafElement, ok bool, err error) {
	for w.depth > base {
		f := w.top()
		at := f.next * elementBytes
		if at == int64(len(f.elements)) {
			w.depth--
			continue
		}
		f.next++
		b, offset := f.elements[at:], f.from+at
		if f.kind == kindBranch {
			child := int64(native.Uint64(b[8:]))
			if err := w.checkKey(offset+int64(native.Uint32(b)), int64(native.Uint32(b[4:]))); err != nil {
				return e, false, err
			}
			if err := w.push(child); err != nil {
				return e, false, err
			}
			continue
		}
		e = leafElement{
			isBucket:   native.Uint32(b)&bucketFlag != 0,
			at:         offset + int64(native.Uint32(b[4:])),
			keyBytes:   int64(native.Uint32(b[8:])),
			valueBytes: int64(native.Uint32(b[12:])),
		}
		if e.at+e.keyBytes+e.valueBytes > f.to {
			return e, false, f.corrupt()
		}
		return e, true, w.checkKey(e.at, e.keyBytes)
	}
	return e, false, nil
}

// checkKey checks the bounds and the order of a key in the current page.
func (w *walker) checkKey(at, keyBytes int64) error {
	f := w.top()
	if at+keyBytes > f.to {
		return f.corrupt()
	}
	if w.ignoreKeys {
		return nil
	}
	key, err := w.bytes(at, keyBytes)
	if err == nil && !w.order.accept(key, f.kind == kindLeaf) {
		err = fmt.Errorf("keys are out of order in the page up to %d: %w", f.to, ErrCorrupt)
	}
	return err
}

// row reads the key and the value of an element. They are valid until the next call of next.
func (w *walker) row(e leafElement) (key, value []byte, err error) {
	if e.isBucket { // etcd's files have no nested buckets
		return nil, nil, w.top().corrupt()
	}
	b, err := w.bytes(e.at, e.keyBytes+e.valueBytes)
	if err != nil {
		return nil, nil, err
	}
	return b[:e.keyBytes:e.keyBytes], b[e.keyBytes:], nil
}

// walkBucket walks the bucket whose name and header e holds.
func (w *walker) walkBucket(e leafElement) error {
	var row Row
	if w.enter != nil {
		name, err := w.bytes(e.at, e.keyBytes)
		if err != nil {
			return err
		}
		if row = w.enter(name); row == nil {
			return nil
		}
	}
	var b [bucketHeaderBytes + pageHeaderBytes]byte
	at, base := e.at+e.keyBytes, w.depth
	if e.valueBytes < bucketHeaderBytes {
		return fmt.Errorf("bucket of %d bytes: %w", e.valueBytes, ErrCorrupt)
	}
	if err := w.read(b[:min(e.valueBytes, int64(len(b)))], at); err != nil {
		return err
	}
	var err error
	switch root := int64(native.Uint64(b[:])); {
	case root != 0 && w.skipRoot != nil && w.skipRoot(root):
		return nil
	case root != 0:
		err = w.push(root)
	case e.valueBytes < int64(len(b)):
		err = fmt.Errorf("bucket of %d bytes: %w", e.valueBytes, ErrCorrupt)
	default: // an inline bucket
		w.pushFrame()
		err = w.loadElements(at+bucketHeaderBytes, at+e.valueBytes, pageHeader(b[bucketHeaderBytes:]))
	}
	if err != nil {
		return err
	}
	outer := w.order
	w.order = keyOrder{}
	defer func() { w.order = outer }()
	return w.drain(base, row)
}

func (w *walker) top() *frame { return &w.stack[w.depth-1] }

// push descends to a page, and marks it and its overflow pages as visited.
func (w *walker) push(id int64) error {
	if id < MetaPages || id >= w.Pages {
		return fmt.Errorf("page %d of %d is out of place: %w", id, w.Pages, ErrCorrupt)
	}
	w.pushFrame()
	var h pageHeader
	if err := w.read(h[:], id*w.PageSize); err != nil {
		return err
	}
	end := id + h.pages()
	if int64(h.id()) != id || end > w.Pages {
		return fmt.Errorf("page %d has the ID %d in its header: %w", id, h.id(), ErrCorrupt)
	}
	for i := id; i < end; i++ {
		if w.visited[i] {
			return fmt.Errorf("page %d is referenced twice: %w", i, ErrCorrupt)
		}
		w.visited[i] = true
	}
	return w.loadElements(id*w.PageSize, end*w.PageSize, h)
}

func (w *walker) pushFrame() {
	if w.depth == len(w.stack) {
		w.stack = append(w.stack, frame{})
	}
	w.depth++
}

// loadElements initializes the top frame from the page between the file offsets at and to.
func (w *walker) loadElements(at, to int64, h pageHeader) error {
	f, count := w.top(), h.elements()
	f.kind, f.from, f.to, f.next = h.kind(), at+pageHeaderBytes, to, 0
	if f.kind != kindLeaf && (f.kind != kindBranch || count == 0) || f.from+count*elementBytes > to {
		return fmt.Errorf("page at %d, kind %x, with %d elements: %w", at, f.kind, count, ErrCorrupt)
	}
	b, err := w.bytes(f.from, count*elementBytes)
	f.elements = append(f.elements[:0], b...) // a copy, because reading a large row moves the buffer
	return err
}

func (w *walker) read(p []byte, at int64) error {
	b, err := w.bytes(at, int64(len(p)))
	copy(p, b)
	return err
}

// maxReadAhead is small enough that the buffer is still in the CPU cache when its rows are used.
const maxReadAhead = 256 << 10

// bytes returns a range of the file, which is valid until the next call at the same depth. The read-ahead doubles while reads are
// sequential, and falls back to one page after a seek.
func (w *walker) bytes(at, length int64) ([]byte, error) {
	r := &w.top().buffer
	if end := r.from + int64(len(r.content)); at < r.from || at+length > end {
		size := w.PageSize
		if gap := at - end; gap >= -w.PageSize && gap <= w.PageSize {
			size = max(size, min(2*int64(len(r.content)), maxReadAhead))
		}
		if err := r.load(w.File, at, max(size, length)); int64(len(r.content)) < length {
			return nil, fmt.Errorf("read %d bytes at %d: %w: %w", length, at, ErrCorrupt, err)
		}
	}
	return r.content[at-r.from:][:length], nil
}

// readAhead buffers a range of the file.
type readAhead struct {
	content []byte
	from    int64 // file offset of content
}

// load replaces the buffered range. At the end of the file it gets fewer than size bytes.
func (r *readAhead) load(file io.ReaderAt, at, size int64) error {
	if int64(cap(r.content)) < size {
		r.content = make([]byte, size)
	}
	n, err := file.ReadAt(r.content[:size], at)
	r.content, r.from = r.content[:n], at
	return err
}
