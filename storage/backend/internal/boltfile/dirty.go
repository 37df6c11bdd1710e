package boltfile

import (
	"bytes"
	"fmt"
	"slices"
	"sort"
)

// DirtyPages counts what bbolt writes when a transaction deletes rows from a bucket. bbolt itself knows that only during the commit, when
// it has already allocated the memory. It writes:
//
//   - every leaf that loses a row and keeps another, including its overflow pages;
//   - the sibling into which it merges an underfull leaf;
//   - the branch pages above these leaves, and the sibling of an underfull branch.
//
// bbolt merges in random order, so every sibling that it may choose is counted.
type DirtyPages struct {
	tree      Tree
	underfull int64 // bbolt merges a page of at most this size
	root      *Node
	read      map[int64]bool // by page ID
	buffer    []byte
	bytes     int64
}

// Node is a page as the deletions so far have left it.
type Node struct {
	parent   *Node
	index    int // in the parent
	elements int64
	bytes    int64
	counted  int64   // its part of DirtyPages.bytes
	children []child // nil in a leaf
}

type child struct {
	key  []byte
	id   int64
	node *Node // nil until it is read
}

// NewDirtyPages starts a count for a bucket that is not inline, and that has the given bbolt.Bucket.FillPercent.
func NewDirtyPages(bucket Tree, fillPercent float64) (d *DirtyPages, err error) {
	d = &DirtyPages{tree: bucket, underfull: int64(float64(bucket.PageSize)*fillPercent) / 2, read: map[int64]bool{}}
	d.root, err = d.readNode(bucket.Root)
	return d, err
}

// Bytes returns the size of the dirty pages.
func (d *DirtyPages) Bytes() int { return int(d.bytes) }

// Leaf returns the leaf to which a key belongs.
func (d *DirtyPages) Leaf(key []byte) (n *Node, err error) {
	for n = d.root; err == nil && n.children != nil; {
		after := sort.Search(len(n.children), func(i int) bool { return bytes.Compare(n.children[i].key, key) > 0 })
		n, err = d.child(n, max(after-1, 0))
	}
	return n, err
}

// Delete takes elements out of a node. size is the length of their keys and values.
func (d *DirtyPages) Delete(n *Node, elements, size int) error {
	n.elements -= int64(elements)
	n.bytes -= int64(size + elements*elementBytes)
	d.count(n)
	if n.parent == nil {
		return nil
	}
	if n.elements == 0 {
		return d.Delete(n.parent, 1, len(n.parent.children[n.index].key))
	}
	if n.elements > 1 && n.bytes > d.underfull {
		return nil
	}
	previous, err := d.sibling(n, -1)
	d.count(previous)
	if isFirstChild := previous == nil || previous.parent != n.parent; err != nil || !isFirstChild {
		return err
	}
	next, err := d.sibling(n, +1)
	d.count(next)
	return err
}

// count marks a node and its ancestors as dirty, with their current sizes. n may be nil.
func (d *DirtyPages) count(n *Node) {
	for ; n != nil; n = n.parent {
		size := int64(0)
		if n.elements > 0 {
			size = (n.bytes + d.tree.PageSize - 1) / d.tree.PageSize * d.tree.PageSize
		}
		d.bytes += size - n.counted
		n.counted = size
	}
}

// sibling returns the nearest node of the same level that is not empty, in the direction of step, or nil.
func (d *DirtyPages) sibling(n *Node, step int) (_ *Node, err error) {
	for parent, i := n.parent, n.index+step; parent != nil; {
		for ; i >= 0 && i < len(parent.children); i += step {
			if s, err := d.child(parent, i); err != nil || s.elements > 0 {
				return s, err
			}
		}
		if parent, err = d.sibling(parent, step); parent != nil && step < 0 {
			i = len(parent.children) - 1
		} else {
			i = 0
		}
	}
	return nil, err
}

func (d *DirtyPages) child(parent *Node, i int) (_ *Node, err error) {
	c := &parent.children[i]
	if c.node == nil {
		if c.node, err = d.readNode(c.id); err != nil {
			return nil, err
		}
		c.node.parent, c.node.index = parent, i
	}
	return c.node, nil
}

// readNode reads a page, but not the rows of a leaf. The error matches ErrCorrupt.
func (d *DirtyPages) readNode(id int64) (*Node, error) {
	if id < MetaPages || id >= d.tree.Pages || d.read[id] {
		return nil, fmt.Errorf("page %d of %d is out of place: %w", id, d.tree.Pages, ErrCorrupt)
	}
	d.read[id], d.buffer = true, d.buffer[:0]
	if err := d.readUpTo(id, d.tree.PageSize); err != nil {
		return nil, err
	}
	h := pageHeader(d.buffer)
	corrupt := func() error {
		return fmt.Errorf("page %d, kind %x, with %d elements: %w", id, h.kind(), h.elements(), ErrCorrupt)
	}
	isBranch := h.kind() == kindBranch && h.elements() > 0
	isNode := isBranch || h.kind() == kindLeaf
	inPlace := int64(h.id()) == id && id+h.pages() <= d.tree.Pages
	if !isNode || !inPlace {
		return nil, corrupt()
	}
	n := &Node{elements: h.elements(), bytes: pageHeaderBytes + h.elements()*elementBytes}
	if err := d.readUpTo(id, n.bytes); err != nil {
		return nil, err
	}
	for i := range n.elements {
		at := pageHeaderBytes + i*elementBytes
		e := d.buffer[at:]
		if !isBranch {
			n.bytes += int64(native.Uint32(e[8:])) + int64(native.Uint32(e[12:]))
			continue
		}
		from, size, childID := at+int64(native.Uint32(e)), int64(native.Uint32(e[4:])), int64(native.Uint64(e[8:]))
		if from+size > h.pages()*d.tree.PageSize {
			return nil, corrupt()
		}
		if err := d.readUpTo(id, from+size); err != nil {
			return nil, err
		}
		n.bytes += size
		n.children = append(n.children, child{key: bytes.Clone(d.buffer[from : from+size]), id: childID})
	}
	if n.bytes > h.pages()*d.tree.PageSize {
		return nil, corrupt()
	}
	return n, nil
}

// readUpTo extends the buffer to the first size bytes of a page.
func (d *DirtyPages) readUpTo(id, size int64) error {
	have := int64(len(d.buffer))
	if size <= have {
		return nil
	}
	d.buffer = slices.Grow(d.buffer, int(size-have))[:size]
	if _, err := d.tree.File.ReadAt(d.buffer[have:], id*d.tree.PageSize+have); err != nil {
		return fmt.Errorf("read page %d: %w: %w", id, ErrCorrupt, err)
	}
	return nil
}
