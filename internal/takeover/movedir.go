package takeover

import (
	"errors"
	"io/fs"
	"path"
	"syscall"

	"github.com/quorumkv/quorumkv/internal/env"
)

// Without its option redirect_dir, overlayfs cannot rename a directory of a lower layer, such as the data in a container image. It can
// rename files, so such a directory moves file by file.

// moveTree moves a file or a directory durably, but not atomically. After an interruption, the same call moves the rest, and a call with
// the names exchanged moves everything back. A missing name is not an error.
func moveTree(files env.FS, from, to string) error {
	err := rename(files, from, to)
	if errors.Is(err, syscall.EXDEV) || errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.ENOTEMPTY) {
		return moveEntries(files, from, to)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return files.SyncDir(path.Dir(from))
}

// moveEntries moves the contents of a directory into another one, which may exist, and removes the first.
func moveEntries(files env.FS, from, to string) error {
	names, err := files.List(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = env.MakeDir(files, to)
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := moveTree(files, path.Join(from, name), path.Join(to, name)); err != nil {
			return err
		}
	}
	return remove(files, from)
}

// renameDir gives a directory a new name, which appears only with all files. If the directory has to move file by file, the files pass
// through the directory transit. Once that has an entry, the next start must repeat the call.
func renameDir(files env.FS, from, transit, to string) error {
	begun, err := hasEntries(files, transit)
	if err != nil {
		return err
	}
	if !begun {
		if err := rename(files, from, to); !errors.Is(err, syscall.EXDEV) {
			return err
		}
	}
	if err := moveEntries(files, from, transit); err != nil {
		return err
	}
	return rename(files, transit, to)
}

func hasEntries(files env.FS, dir string) (bool, error) {
	names, err := files.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return len(names) > 0, err
}
