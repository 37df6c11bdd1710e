package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

const (
	// probeName is the pattern of a file that is written to see whether the folder takes anything, and probeBytes its size.
	probeName  = "probe-*.part"
	probeBytes = 1 << 20
)

// folder is a directory with plain chains.
type folder struct{ path string }

// open makes the folder, but none above it: a disk that is not mounted should not go unnoticed.
func (f folder) open() error {
	if err := os.Mkdir(f.path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return f.probe(0)
}

// probe writes and deletes a file, which has room for so many bytes.
func (f folder) probe(bytes int64) error {
	file, err := os.CreateTemp(f.path, probeName)
	if err != nil {
		return err
	}
	if err = snapfile.Reserve(file, max(bytes, probeBytes)); err == nil {
		_, err = file.Write(make([]byte, probeBytes))
	}
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close(), os.Remove(file.Name()))
}

// touch makes and deletes an empty file.
func (f folder) touch() error {
	file, err := os.CreateTemp(f.path, probeName)
	if err != nil {
		return err
	}
	return errors.Join(file.Close(), os.Remove(file.Name()))
}

// writeFile replaces a small file of a chain atomically and durably.
func writeFile(path string, content []byte) error {
	return atomicfile.Write(path, content, atomicfile.Options{Mode: 0o600, Sync: true, TempSuffix: ".part"})
}

func (f folder) fs() fs.FS                 { return os.DirFS(f.path) }
func (f folder) of(c chain.Chain) string   { return filepath.Join(f.path, c.Name) }
func (f folder) base(c chain.Chain) string { return filepath.Join(f.path, c.Name, chain.BaseName) }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// errNoEnd means that a chain has no change by which its source could be recognised.
var errNoEnd = errors.New("the cluster had no writes when the chain started")

// end returns the newest revision of a chain up to a limit, which its source must have as well, and the first one. Both may come
// from the snapshot.
func (f folder) end(c chain.Chain, limit int64) (last source.Revision, first int64, err error) {
	begin, end, err := c.Ends(f.fs(), limit)
	if err != nil || end.Revision != nil {
		return source.Revision{Number: end.Number(), Events: end.Revision.GetEvents()}, begin.Number(), err
	}
	last.Number, last.Events, err = convert.Newest(f.base(c))
	if err == nil && len(last.Events) == 0 {
		err = errNoEnd
	}
	return last, last.Number, err
}

// settle brings to the disk what an earlier run may not have brought there. It returns the number of the newest file, 0 if there
// is none.
func (f folder) settle(c chain.Chain) (newest int, err error) {
	files, err := c.Files(f.fs())
	if err != nil || len(files) == 0 {
		return 0, err
	}
	if newest = files[len(files)-1]; newest != len(files) {
		return newest, fmt.Errorf("%w: some of its %d revision files are missing", errUnfit, newest)
	}
	file, err := os.OpenFile(filepath.Join(f.of(c), chain.RevsName(newest)), os.O_RDWR, 0)
	if err != nil {
		return newest, err
	}
	return newest, errors.Join(file.Sync(), file.Close())
}
