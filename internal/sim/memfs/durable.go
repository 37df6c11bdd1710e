package memfs

import (
	"maps"
	"slices"
	"strings"
)

// Durable returns what a power cut at this moment is sure to leave: what was synced and nothing else. Mapped files are
// left out. The original lives on.
func (m *FS) Durable() *FS {
	out := New(0, "")
	out.root = durableDir(m.root)
	return out
}

func durableDir(d *dir) *dir {
	out := newDir()
	//determinism:ok every entry is copied by itself
	for name, n := range d.disk {
		var c node
		switch n := n.(type) {
		case *dir:
			c = durableDir(n)
		case *inode:
			c = n.durable()
		}
		out.now[name], out.disk[name] = c, c
	}
	return out
}

func (n *inode) durable() *inode {
	out := &inode{size: n.diskSize, diskSize: n.diskSize, cells: make([]cell, len(n.cells))}
	for i := range n.cells {
		p := n.cells[i].disk
		out.cells[i] = cell{now: p, disk: p, bad: n.cells[i].bad}
	}
	out.cut()
	for i := range out.cells {
		out.cells[i].now = out.cells[i].disk
	}
	return out
}

// DurableFile reads the synced content of a file without copying the file. Like Peek, its reads are not operations, and ignore bad
// sectors. The zero value is an empty file.
type DurableFile struct{ n *inode }

// LastDurable returns the file with the greatest durable name that ends in suffix. The name is empty if the directory has none.
func (m *FS) LastDurable(directory, suffix string) (name string, f DurableFile) {
	d := m.root
	for element := range strings.SplitSeq(directory, "/") {
		if element == "." {
			continue
		}
		if d, _ = d.disk[element].(*dir); d == nil {
			return "", f
		}
	}
	//determinism:ok a maximum does not depend on the order
	for other, n := range d.disk {
		if file, ok := n.(*inode); ok && other > name && strings.HasSuffix(other, suffix) {
			name, f.n = other, file
		}
	}
	return name, f
}

// Read fills p from an offset. It reports false if the synced part of the file is too short.
func (f DurableFile) Read(p []byte, off int64) bool {
	if f.n == nil || off+int64(len(p)) > f.n.diskSize {
		return false
	}
	for len(p) > 0 {
		i, at := int(off/pageSize), int(off%pageSize)
		k := min(len(p), pageSize-at)
		if i < len(f.n.cells) && f.n.cells[i].disk != nil {
			copy(p[:k], f.n.cells[i].disk[at:])
		} else {
			clear(p[:k])
		}
		p, off = p[k:], off+int64(k)
	}
	return true
}

// Unsync makes the file system look like a fresh copy: reads are unchanged, but no name and no content is durable. Mapped files, and the
// content of files with one of the given base names, stay as they are. It is not an operation, and draws no random numbers.
func (m *FS) Unsync(except ...string) { m.root.unsync(except) }

func (d *dir) unsync(except []string) {
	d.disk, d.pending = map[string]node{}, nil
	for _, name := range slices.Sorted(maps.Keys(d.now)) {
		d.set(name, d.now[name])
		switch n := d.now[name].(type) {
		case *dir:
			n.unsync(except)
		case *inode:
			if !slices.Contains(except, name) {
				n.unsync()
			}
		}
	}
}

func (n *inode) unsync() {
	n.diskSize = 0
	for i := range n.cells {
		if c := &n.cells[i]; c.now != nil {
			c.now, c.disk = new(*c.now), nil // a clone may share the old page
			n.markDirty(i, sectorMask(0, pageSize))
		}
	}
}
