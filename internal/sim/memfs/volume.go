package memfs

import (
	"fmt"
	"path"

	"github.com/quorumkv/quorumkv/internal/env"
)

// volume is how much space there is.
type volume struct {
	capacity      uint64
	copies        bool
	evenDir       string // see SetEvenSizes
	evenBytes     uint64
	atomicRenames bool
}

// SetAtomicRenames makes a power cut keep a prefix of each directory's changes, and exactly one name of a rename, as journaling file
// systems do. Code that renames a directory depends on that. A rename between two directories syncs both.
func (m *FS) SetAtomicRenames() { m.atomicRenames = true }

// SetCapacity bounds the sum of all file sizes, mapped files excepted: growth beyond it is refused with env.ErrNoSpace.
func (m *FS) SetCapacity(bytes uint64) { m.capacity = bytes }

// SetCopyOnWrite makes it a file system that never writes in place: as long as a write goes on it needs space for what it
// writes, also where that is preallocated.
func (m *FS) SetCopyOnWrite() { m.copies = true }

// SetEvenSizes lets each file in a directory count as so many bytes, however long it is. That is for copies of files whose length no
// seed decides.
func (m *FS) SetEvenSizes(dir string, bytes uint64) { m.evenDir, m.evenBytes = dir, bytes }

// Free reports the capacity that no file has reserved. Where files count as evenly long there is room for all of one, or for nothing.
func (m *FS) Free(dir string) (uint64, error) {
	if err := m.step(Op{Kind: OpFree, Name: dir}); err != nil {
		return 0, err
	}
	free := m.free()
	switch {
	case m.evenDir == "" || dir != m.evenDir:
		return free, nil
	case free < m.evenBytes:
		return 0, nil
	}
	return Unlimited, nil
}

// Capacity reports what SetCapacity said.
func (m *FS) Capacity(dir string) (uint64, error) {
	if err := m.step(Op{Kind: OpFree, Name: dir}); err != nil {
		return 0, err
	}
	return m.capacity, nil
}

// Used is the sum of all file sizes, mapped files excepted.
func (m *FS) Used() uint64 {
	used := m.root.used()
	if d, ok := m.root.now[m.evenDir].(*dir); ok {
		used += uint64(len(d.now))*m.evenBytes - d.used()
	}
	return used
}

func (m *FS) free() uint64 {
	used := m.Used()
	if used > m.capacity {
		return 0
	}
	return m.capacity - used
}

// reserve refuses growth that the capacity does not allow. made says that the file is a new one.
func (m *FS) reserve(op Op, grow int64, made bool) error {
	if m.evenDir != "" && path.Dir(op.Name) == m.evenDir {
		if grow = 0; made {
			grow = int64(m.evenBytes)
		}
	}
	// The sum is taken only when someone set a limit: it walks all files.
	if grow > 0 && m.capacity != Unlimited && uint64(grow) > m.free() {
		return fmt.Errorf("%s: %w", op, env.ErrNoSpace)
	}
	return nil
}
