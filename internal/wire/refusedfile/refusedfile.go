// Package refusedfile reads and writes the file datadir.Refused, which records that peers refused a data directory. The first line of the file
// is the incarnation of the directory, and the rest is the reason.
package refusedfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// maxBytes bounds what is read from the file.
const maxBytes = 4096

// Record writes the file durably.
func Record(files env.FS, reason string) error {
	id, err := wal.LoadIdentity(files)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("%x\n%s\n", id.Incarnation, reason)
	f, err := files.Create(datadir.Refused, int64(len(text)))
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(text), 0)
	return errors.Join(err, f.Sync(), f.Close(), files.SyncDir(""))
}

// Load returns the recorded reason, or "" if the directory was not refused. A file of another incarnation is ignored: the member's real
// data may have been copied over the refused directory.
func Load(files env.FS, id wal.Identity) (reason string, err error) {
	f, err := files.Open(datadir.Refused)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return "", err
	}
	text := make([]byte, min(size, maxBytes))
	if n, err := f.ReadAt(text, 0); n < len(text) {
		return "", fmt.Errorf("read %s: %w", datadir.Refused, err)
	}
	reason, ok := strings.CutPrefix(string(text), fmt.Sprintf("%x\n", id.Incarnation))
	if !ok {
		return "", nil
	}
	return cmp.Or(strings.TrimSpace(reason), "no reason was recorded"), nil
}
