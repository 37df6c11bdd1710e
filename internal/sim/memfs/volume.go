package memfs

import (
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
)

// volume is how much space there is.
type volume struct {
	capacity      uint64
	copies        bool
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

// Free reports the capacity that no file has reserved.
func (m *FS) Free(dir string) (uint64, error) {
	if err := m.step(Op{Kind: OpFree, Name: dir}); err != nil {
		return 0, err
	}
	return m.free(), nil
}

// Capacity reports what SetCapacity said.
func (m *FS) Capacity(dir string) (uint64, error) {
	if err := m.step(Op{Kind: OpFree, Name: dir}); err != nil {
		return 0, err
	}
	return m.capacity, nil
}

// Used is the sum of all file sizes, mapped files excepted.
func (m *FS) Used() uint64 { return m.root.used() }

func (m *FS) free() uint64 {
	used := m.Used()
	if used > m.capacity {
		return 0
	}
	return m.capacity - used
}

// reserve refuses growth that the capacity does not allow.
func (m *FS) reserve(op Op, grow int64) error {
	// The sum is taken only when someone set a limit: it walks all files.
	if grow > 0 && m.capacity != Unlimited && uint64(grow) > m.free() {
		return fmt.Errorf("%s: %w", op, env.ErrNoSpace)
	}
	return nil
}

// InMemory reports false: the file system stands for a disk.
func (m *FS) InMemory(string) bool { return false }
