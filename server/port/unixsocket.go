package port

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
)

// listenUnix listens on a unix socket. A process that was killed leaves its socket behind, and the system refuses the path as
// long as it is there: a socket on which nobody answers is removed.
func listenUnix(path string) (net.Listener, error) {
	l, err := net.Listen("unix", path)
	if !errors.Is(err, syscall.EADDRINUSE) {
		return l, err
	}
	found, statErr := os.Lstat(path)
	switch {
	case statErr != nil:
		return nil, err
	case found.Mode()&fs.ModeSocket == 0:
		return nil, errors.New("the path exists and is not a socket: remove the file, or choose another path")
	case !abandoned(path):
		return nil, err
	}
	if err := removeSocket(path, found); err != nil {
		return nil, fmt.Errorf("remove stale socket: %w", err)
	}
	return net.Listen("unix", path)
}

// abandoned reports whether nobody listens on a socket. Every other difficulty, like a full queue or a lack of rights, says
// that somebody might.
func abandoned(path string) bool {
	conn, err := net.Dial("unix", path)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// removeSocket removes the socket that was found at path. Another process may have put its own there since: so the file is
// moved out of the way first, looked at, and put back if it is a new one.
func removeSocket(path string, found fs.FileInfo) error {
	aside := path + "." + rand.Text() // the rename would replace an existing file
	if err := os.Rename(path, aside); err != nil {
		return err
	}
	now, err := os.Lstat(aside)
	if err == nil && os.SameFile(found, now) && found.ModTime().Equal(now.ModTime()) {
		return os.Remove(aside)
	}
	return errors.Join(err, os.Rename(aside, path), syscall.EADDRINUSE)
}
