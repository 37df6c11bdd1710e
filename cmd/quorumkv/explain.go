package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/redact"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/server"
)

// explain adds to failures that an operator can mend what to look at. The error below names the file or address.
func explain(err error, cfg server.Config) error {
	if hint := foreignOwner(err, cfg.DataDir); hint != "" {
		return fmt.Errorf("%w (%s)", err, hint)
	}
	data := failedSetting(err, cfg)
	if errors.Is(err, env.ErrInUse) {
		return fmt.Errorf("%w (another process is using it: stop that process, or choose another --data-dir)", err)
	}
	for _, e := range []struct {
		errno syscall.Errno
		hint  string
	}{
		{syscall.EADDRINUSE, "another process is listening on this address: stop it, or change --listen-*-urls"},
		{syscall.EADDRNOTAVAIL, "this address is not assigned to this machine: correct --listen-*-urls"},
		{syscall.EROFS, data + " must be on a writable file system; under systemd, add its directory, or the target of a symbolic link, " +
			"to ReadWritePaths= with `systemctl edit quorumkv`"},
		{syscall.EACCES, data + " and its contents must be writable by this user, and only root can listen on ports below 1024"},
		{syscall.EPERM, data + " and its contents must be writable by this user"},
		{syscall.ENOTDIR, "the path of " + data + " contains a file where a directory is expected"},
		{syscall.ENOSPC, "the disk of " + data + " is full"},
		{syscall.EDQUOT, "the disk quota for " + data + " is used up"},
		{syscall.EMFILE, "raise the open file limit (ulimit -n)"},
		{syscall.ENOMEM, "the member needs address space to map its state file, which does not use physical memory: " +
			"raise or remove the address space limit (ulimit -v, or LimitAS= under systemd)"},
	} {
		if errors.Is(err, e.errno) {
			return fmt.Errorf("%w (%s)", err, e.hint)
		}
	}
	return err
}

// failedSetting returns the flag, with its value, that names the file of an error: a log file, the WAL directory, or else the data directory.
func failedSetting(err error, cfg server.Config) string {
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		switch {
		case failed.Path == cfg.AuditLog:
			return "--audit-log " + failed.Path
		case slices.Contains(cfg.LogOutputs, failed.Path):
			return "--log-outputs " + failed.Path
		case cfg.WALDir != "" && isBelow(failed.Path, cfg.WALDir):
			return "--wal-dir " + cfg.WALDir
		}
	}
	return "--data-dir " + cfg.DataDir
}

// isBelow reports whether path is the directory dir or is inside it.
func isBelow(path, dir string) bool {
	path, errPath := filepath.Abs(path)
	dir, errDir := filepath.Abs(dir)
	return errPath == nil && errDir == nil && strings.HasPrefix(path+"/", dir+"/")
}

// foreignOwner explains a file that is not accessible because it, or the directory it would be in, is another user's.
func foreignOwner(err error, dataDir string) string {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(err, fs.ErrPermission) {
		return ""
	}
	path, info := nearest(denied.Path)
	owner, ok := info.Sys().(*syscall.Stat_t)
	if self := os.Getuid(); ok && int(owner.Uid) != self {
		// systemd may map file owners below its state directory. It stops doing so once that directory itself belongs to the user.
		if state := os.Getenv("STATE_DIRECTORY"); state != "" && strings.HasPrefix(path, state+"/") {
			return fmt.Sprintf("%s is owned by user %d, but this process runs as user %d: stop the service, "+
				"and run `chown -R %[3]d:%d %s`",
				path, owner.Uid, self, os.Getgid(), shellword.Quote(state+"/"))
		}
		if others, _ := os.ReadDir(path); len(others) > 0 && isBelow(dataDir, path) && !isBelow(path, dataDir) { // such as /var/lib
			return fmt.Sprintf("%s is owned by user %d, but this process runs as user %d: create the data directory as root, with "+
				"`install -d -m 700 -o %[3]d %s`", path, owner.Uid, self, shellword.Quote(dataDir))
		}
		return fmt.Sprintf("%s is owned by user %d, but this process runs as user %d: run `chown -R %[3]d` on it (for a container, "+
			"on the host directory), or run as its owner (in Docker, with --user %[2]d)", path, owner.Uid, self)
	}
	return ""
}

// nearest returns the file, or the nearest directory above it that is there.
func nearest(path string) (string, fs.FileInfo) {
	for {
		info, err := os.Stat(path)
		if err == nil {
			return path, info
		}
		path = filepath.Dir(path) // "/" or "." in the end, which are there
	}
}

// oneLine is an error's text without line breaks and without secrets.
func oneLine(err error) string { return strings.Join(causeAndRemedy(err), " ") }

// causeAndRemedy is an error's text without secrets and control characters. Only a line break that follows a full stop starts a new line.
func causeAndRemedy(err error) (lines []string) {
	for part := range strings.SplitAfterSeq(redact.String(err.Error()), ".\n") {
		if pieces := strings.FieldsFunc(part, func(r rune) bool { return r == '\n' || r == '\r' }); len(pieces) > 0 {
			lines = append(lines, display.Text(strings.Join(pieces, "; ")))
		}
	}
	return lines
}
