package wal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
)

const twinBytes = 4096

// twin is a small file that holds the same twice, at offsets 0 and twinBytes: what nobody else can give back. Two rules
// keep one copy sound whatever one fault does:
//
//   - A copy is overwritten only when the disk was just seen to hold the other one. What was read long ago may have rotted
//     since, and the write may be cut off.
//   - What was written is read back from the disk. A disk that loses a write leaves the copy from before, which is intact:
//     after damage to the other one it would count.
//
// A copy that the disk does not take, written twice, has a place that is bad: then a new file takes the name, in one step.
type twin struct {
	fs      env.FS
	name    string
	file    env.File
	content [twinBytes]byte // of both copies, as last saved
}

// createTwin makes the file, durably, replacing one that is there.
func createTwin(f env.FS, name string, content [twinBytes]byte) (*twin, error) {
	t := &twin{fs: f, name: name}
	if err := t.renew(content); err != nil {
		return nil, err
	}
	return t, nil
}

// save makes content durable in both copies. After env.ErrNoSpace one of them at least is as it was, and save may be called
// again; after any other error nothing is known.
func (t *twin) save(content [twinBytes]byte) error {
	first := 0
	if t.holds(1, t.content) != nil {
		first = 1
	}
	for _, i := range [2]int{first, 1 - first} {
		switch err := t.write(i, content); {
		case errors.Is(err, errNotKept):
			return t.renew(content)
		case err != nil:
			return err
		}
	}
	t.content = content
	return nil
}

// errNotKept says that the disk took a copy, and does not have it.
var errNotKept = errors.New("the disk did not persist the write")

// write makes one copy durable and looks whether the disk has it, and if not does so once more.
func (t *twin) write(i int, content [twinBytes]byte) error {
	var err error
	for range 2 {
		if _, err := t.file.WriteAt(content[:], int64(i)*twinBytes); err != nil {
			return fmt.Errorf("write copy %d: %w", i+1, err)
		}
		if err := t.file.Sync(); err != nil {
			return fmt.Errorf("sync copy %d: %w", i+1, err)
		}
		if err = t.holds(i, content); err == nil {
			return nil
		}
	}
	return fmt.Errorf("copy %d: %w: %w", i+1, errNotKept, err)
}

// holds reads a copy from the disk, not from the system's memory, and compares.
func (t *twin) holds(i int, content [twinBytes]byte) error {
	off := int64(i) * twinBytes
	t.file.Forget(0, 2*twinBytes) // both copies may share a page, and the kernel keeps a page that the range covers only in part
	var b [twinBytes]byte
	if err := readAt(t.file, b[:], off); err != nil {
		return err
	}
	if b != content {
		return errors.New("the data read back differs from the data written")
	}
	return nil
}

// renew puts a new file in the place of the old one, durably and in one step. After an error the old one may still count.
func (t *twin) renew(content [twinBytes]byte) error {
	if err := writeNew(t.fs, t.name, slices.Concat(content[:], content[:])); err != nil {
		return err
	}
	file, err := t.fs.Open(t.name)
	if err != nil {
		return fmt.Errorf("open %s: %w", t.name, err)
	}
	old := t.file
	t.file, t.content = file, content
	if old == nil {
		return nil
	}
	if err := old.Close(); err != nil {
		return fmt.Errorf("close old %s: %w", t.name, err)
	}
	return nil
}
