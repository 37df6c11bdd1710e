package backend

import (
	"errors"
	"fmt"
	"io"
	"os" //determinism:ok bbolt maps a real file, and the name of the temporary copy has no effect
	"slices"
	"syscall"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// Files returns the state files of all generations, newest first, whatever CURRENT names. It fails if any generation has a quarantine
// that o.Recheck upholds, because the others may be copies of that generation.
func (o Options) Files(fsys env.FS, dir string) (files []string, err error) {
	numbers, err := listGenerations(fsys, dir)
	for _, n := range slices.Backward(numbers) {
		g := generation{fs: fsys, dir: dir, number: n}
		if err := g.refuseCondemned(o.Recheck); err != nil {
			return nil, err
		}
		files = append(files, g.file(dbName))
	}
	return files, err
}

// OpenCommit opens the last commit of a state file read-only, or the previous commit. An interrupted commit may have overwritten pages of
// the previous one, so the caller must verify all content. The error matches ErrDamaged if the commit is corrupt or missing.
func OpenCommit(path string, previous bool) (*DB, error) {
	if err := checkFile(path); err != nil {
		return nil, err
	}
	if !previous {
		return openState(path, path)
	}
	// bbolt always uses the newest valid meta page, and the original must not change.
	temp, err := os.CreateTemp("", "quorumkv-state-")
	if err == nil {
		defer os.Remove(temp.Name())
		err = errors.Join(copyWithoutLastCommit(temp, path), temp.Close())
	}
	switch {
	case errors.Is(err, ErrDamaged):
		return nil, err
	case err != nil: // not wrapped, because it says nothing about the state file
		return nil, fmt.Errorf("cannot try the previous commit of %s: %v\nSet TMPDIR to a directory with space for a copy of that file", path, err)
	}
	return openState(temp.Name(), path)
}

// copyWithoutLastCommit copies a bbolt file, with zeros for its newest meta page and for unreadable pages.
func copyWithoutLastCommit(to io.Writer, path string) error {
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer from.Close()
	newest, pageSize, err := boltfile.NewestMeta(from)
	if err != nil {
		return err
	}
	for at, page := int64(0), make([]byte, pageSize); ; at += pageSize {
		switch _, err := from.ReadAt(page, at); {
		case errors.Is(err, io.EOF):
			return nil
		case at == newest, errors.Is(err, syscall.EIO):
			clear(page)
		case err != nil:
			return err
		}
		if _, err := to.Write(page); err != nil {
			return err
		}
	}
}
