package backups

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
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

// digestPrefix begins a key file that has the SHA-256 of a TLS key in hexadecimal. HMAC replaces a long key by that digest (RFC 2104), so
// the file gives the same fingerprints as the TLS key, and grants no access to the cluster.
const digestPrefix = "tls-key-sha256:"

// historyKey returns the key in the named file, or else in a file of the state directory, and creates that file if necessary.
//
// With TLS, the default file starts from the TLS key and outlives its rotations. Earlier releases, spares and containers without
// persistent storage therefore arrive at the same key.
func historyKey(run *program.Run, named, tlsKey string, c backup.Config) ([]byte, error) {
	if redact.String(named) != named { // it would become the name of a new file
		return nil, exit.Errorf(exit.BadArgs, "--history-key-file has a secret key in place of a file name")
	}
	home := run.Getenv("HOME")
	if u, err := user.Current(); err == nil {
		home = cmp.Or(home, u.HomeDir)
	}
	state := cmp.Or(run.Getenv("XDG_STATE_HOME"), filepath.Join(home, ".local", "state"))
	file, initial := "history.key", rand.Text()
	var digest []byte
	if pem, err := os.ReadFile(tlsKey); named == "" && err == nil {
		sum := sha256.Sum256(bytes.TrimSpace(pem))
		digest, initial = sum[:], fmt.Sprintf("%s%x", digestPrefix, sum)
		file = fmt.Sprintf("history-%.8x.key", sha256.Sum256([]byte(c.To.Path("")))) // a host may back up several clusters
	}
	encrypts := len(c.Recipients.Names) > 0
	key, err := loadKey(cmp.Or(named, filepath.Join(state, "quorumctl", file)), c.To.Dir, encrypts, initial)
	if err != nil {
		key = digest
	}
	switch {
	case err == nil || !encrypts: // the key then only serves to recognise an earlier, encrypted chain
	case named != "":
		return nil, exit.Errorf(exit.BadArgs, "--history-key-file: %w", err).
			Hint("specify a file outside the backup; it is created with a random key if it does not exist")
	case key != nil:
		run.Warnf("cannot save the history key: %v. Each new TLS key will begin a new chain, and retention will keep the chain before it. "+
			"Set XDG_STATE_HOME to a directory that survives restarts", err)
	default:
		run.Warnf("no history key: %v. Each restart will begin a new chain, and retention will keep the chain before it. "+
			"Set --history-key-file to a file that survives restarts", err)
	}
	return key, nil
}

// loadKey reads a key that is not below the directory destination.
func loadKey(path, destination string, create bool, initial string) ([]byte, error) {
	file, _ := filepath.Abs(path) // if that fails, so does the read
	dir, _ := filepath.Abs(destination)
	if below, err := filepath.Rel(dir, file); destination != "" && err == nil && filepath.IsLocal(below) {
		return nil, fmt.Errorf("%s is inside the backup directory", path)
	}
	key, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && create {
		if key, err = []byte(initial+"\n"), os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
			err = atomicfile.Write(path, key, atomicfile.Options{Mode: 0o600})
		}
	}
	if key = bytes.TrimSpace(key); err == nil && len(key) < minHistoryKey {
		err = fmt.Errorf("%s has fewer than %d characters", path, minHistoryKey)
	}
	if digest, ok := bytes.CutPrefix(key, []byte(digestPrefix)); ok && err == nil {
		return hex.AppendDecode(nil, digest)
	}
	return key, err
}
