package backups

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/cli/redact"
	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
)

const minHistoryKey = 16

// historyKey returns the content of the named file, or else of the TLS key, or else of a file in the home directory. Containers and
// hardened services have no home directory, and their TLS key already gives access to all data.
func historyKey(run *program.Run, named, tlsKey string, c backup.Config) ([]byte, error) {
	if redact.String(named) != named { // it would become the name of a new file
		return nil, exit.Errorf(exit.BadArgs, "--history-key-file has a secret key in place of a file name")
	}
	home := run.Getenv("HOME")
	if u, err := user.Current(); err == nil {
		home = cmp.Or(home, u.HomeDir)
	}
	state := cmp.Or(run.Getenv("XDG_STATE_HOME"), filepath.Join(home, ".local", "state"))
	encrypts := len(c.Recipients.Names) > 0
	key, err := loadKey(cmp.Or(named, tlsKey, filepath.Join(state, "quorumctl", "history.key")), c.To.Dir, encrypts && (named != "" || tlsKey == ""))
	switch {
	case err == nil || !encrypts: // the key then only serves to recognise an earlier, encrypted chain
	case named != "":
		return nil, exit.Errorf(exit.BadArgs, "--history-key-file: %w", err).
			Hint("specify a file outside the backup; it is created with a random key if it does not exist")
	default:
		run.Warnf("no history key: %v. Each restart will begin a new chain, and retention will keep the chain before it. "+
			"Set --history-key-file to a file that survives restarts", err)
	}
	return key, nil
}

// loadKey reads a key that is not below the directory destination.
func loadKey(path, destination string, create bool) ([]byte, error) {
	file, _ := filepath.Abs(path) // if that fails, so does the read
	dir, _ := filepath.Abs(destination)
	if below, err := filepath.Rel(dir, file); destination != "" && err == nil && filepath.IsLocal(below) {
		return nil, fmt.Errorf("%s is inside the backup directory", path)
	}
	key, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && create {
		if key, err = []byte(rand.Text()+"\n"), os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
			err = atomicfile.Write(path, key, atomicfile.Options{Mode: 0o600})
		}
	}
	if key = bytes.TrimSpace(key); err == nil && len(key) < minHistoryKey {
		err = fmt.Errorf("%s has fewer than %d characters", path, minHistoryKey)
	}
	if err != nil {
		return nil, err
	}
	return key, nil
}
