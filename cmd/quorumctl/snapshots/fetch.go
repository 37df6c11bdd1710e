package snapshots

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/progress"
	"github.com/quorumkv/quorumkv/internal/backup/scratch"
	"github.com/quorumkv/quorumkv/internal/cli/display"
)

// input is a snapshot that can be read as a local file.
type input struct {
	name string // for messages
	path string
}

func localFile(name string) input { return input{name, name} }

// fetcher makes local clear-text copies of backups that are in a bucket or encrypted. The copies exist until close.
type fetcher struct {
	run *program.Run
	location.Access
	near  string // the preferred place for the copies if there is no --temp-dir; may be ""
	moves func() // called with each part that was read

	temp *scratch.Dir        // nil until there is a copy
	stop *program.StopSignal // nil until there is a copy, so that a signal ends a command that hangs in a local file
}

func newFetcher(run *program.Run, flags *location.Flags, near string) (*fetcher, error) {
	access, err := flags.Load(run)
	return &fetcher{run: run, Access: access, near: near, moves: func() {}}, err
}

// context ends with a signal, once there is a copy to remove.
func (f *fetcher) context() context.Context {
	if f.stop == nil {
		return context.Background()
	}
	return f.stop.Ctx
}

// tempDir returns the directory for the copies.
func (f *fetcher) tempDir() (path string, err error) {
	if f.stop == nil {
		f.stop = f.run.UntilSignalOrHangup()
	}
	if f.temp == nil && f.TempDir == "" && f.near != "" {
		f.temp, _ = scratch.New(f.near) // it may not exist yet, or be read-only
	}
	if f.temp == nil {
		if f.temp, err = scratch.New(f.TempDir); err != nil {
			return "", err
		}
	}
	return f.temp.Path, nil
}

// close removes the copies. It replaces the command's error if a signal has caused that error.
func (f *fetcher) close(err *error) {
	if f.temp != nil {
		if removeErr := f.temp.Remove(); removeErr != nil {
			f.run.Warnf("a clear-text copy of the backup was not removed: %v", removeErr)
		}
	}
	if f.stop == nil {
		return
	}
	if *err != nil && f.stop.Ctx.Err() != nil && f.run.EndedBy == nil {
		f.run.EndedBy, *err = f.stop.Got, exit.Errorf(f.stop.ExitCode(), "interrupted")
	}
	f.stop.Release()
}

// snapshot returns the snapshot that the user has named, or the newest one of a series.
func (f *fetcher) snapshot(name string) (input, error) {
	in, err := f.single(name)
	if !mayBeSeries(name, err) {
		return in, err
	}
	found := f.findSeries(name)
	if found == nil {
		return in, err
	}
	if name, err = found.newest(); err != nil {
		return input{}, err
	}
	fmt.Fprintf(f.run.Stderr, "The newest snapshot is %s\n", display.Text(name))
	return f.single(name)
}

// mayBeSeries reports whether name is a directory, or a URL without an object. err is the result of fetching it.
func mayBeSeries(name string, err error) bool {
	if objstore.IsURL(name) {
		return !location.HasKey(name) || errors.As(err, new(noObject))
	}
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// noObject is a URL at which there is no object.
type noObject string

func (url noObject) Error() string { return "there is no snapshot at " + string(url) }

// single returns one snapshot. An unencrypted local file is used in place.
func (f *fetcher) single(name string) (input, error) {
	if !objstore.IsURL(name) && !isEncryptedFile(name) {
		if beginning(name) != "" {
			f.noteClearText(name)
		}
		return localFile(name), nil
	}
	path, err := f.download(name)
	if err != nil {
		return input{}, explainFetch(name, err)
	}
	return input{name, path}, nil
}

// noteClearText warns a user who has given a secret key, and so expects an encrypted backup.
func (f *fetcher) noteClearText(name string) {
	if !f.Identities.IsEmpty() {
		f.run.Warnf("%s is not encrypted", name)
	}
}

func isEncryptedFile(name string) bool {
	return encryption.IsEncrypted(bufio.NewReader(strings.NewReader(beginning(name))))
}

func (f *fetcher) download(name string) (path string, err error) {
	store, key, err := f.Object(name)
	if err != nil {
		return "", err
	}
	dir, err := f.tempDir()
	if err != nil {
		return "", err
	}
	content, size, err := store.Open(f.context(), key)
	if err != nil {
		return "", err
	}
	defer content.Close()
	bar := f.run.Progress("bytes read", size)
	defer bar.Finish()
	stored := bufio.NewReaderSize(io.TeeReader(content, progress.Writer(func(bytes int) { bar.Add(bytes); f.moves() })), 1<<20)
	encrypted := encryption.IsEncrypted(stored)
	if _, err := stored.Peek(1); err == nil && !encrypted {
		f.noteClearText(name)
	}
	path = filepath.Join(dir, "snapshot.db")
	return path, f.Identities.Extract(path, stored, encrypted)
}

// explainFetch says why a backup could not be listed or copied.
func explainFetch(name string, err error) error {
	if objstore.IsURL(name) && errors.Is(err, fs.ErrNotExist) && !errors.Is(err, objstore.ErrCredentials) {
		return exit.Errorf(exit.Failure, "%w", noObject(name)).
			Hint("specify the full URL that was passed to `quorumctl snapshot save`").
			Hint("for a continuous backup, `quorumctl backup status URL` shows what can be restored from the URL of `backup run --to`")
	}
	if explained := location.Explain(name, err, exit.Failure); explained != nil {
		return explained
	}
	f := exit.Errorf(exit.Failure, "%w", err)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		f.Hint("set --temp-dir to a directory with room for a copy of the backup")
	}
	return f
}
