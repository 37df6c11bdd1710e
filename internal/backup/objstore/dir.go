package objstore

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
)

// NewDir returns a store in a local directory, which must exist. Subdirectories are created on demand and removed when they become
// empty. An upload is a temporary file whose name ends in ".part". List shows these files, so that those left by a crash can be deleted.
func NewDir(path string) Store { return directory{root: path} }

type directory struct{ root string }

func (d directory) Path(name string) string {
	if name == "" {
		return d.root
	}
	return filepath.Join(d.root, filepath.FromSlash(name))
}

// check verifies that ctx is active, that the root exists and that name is inside it.
func (d directory) check(ctx context.Context, name string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if name != "" && !filepath.IsLocal(filepath.FromSlash(name)) {
		return &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	_, err := os.Stat(d.root)
	return err
}

func (d directory) Create(ctx context.Context, name string, _ int64) (Upload, error) {
	if err := d.check(ctx, name); err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		var temp *os.File
		err := d.makeDirs(path.Dir(name))
		if err == nil {
			temp, err = os.CreateTemp(d.Path(path.Dir(name)), path.Base(name)+".*.part")
		}
		if err == nil {
			return &fileUpload{ctx: ctx, dir: d, name: name, temp: temp}, nil
		}
		// A concurrent Delete can remove the subdirectory while it is still empty.
		if !errors.Is(err, fs.ErrNotExist) || attempt == 10 {
			return nil, err
		}
	}
}

// makeDirs durably creates dir and its parents below the root.
func (d directory) makeDirs(dir string) error {
	if dir == "." {
		return nil
	}
	if err := d.makeDirs(path.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(d.Path(dir), 0o700); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return atomicfile.SyncDir(d.Path(path.Dir(dir)))
}

// removeEmptyDirs removes dir and its parents below the root, up to the first that is not empty. Unlike os.Remove, Rmdir leaves a
// symbolic link to a directory in place.
func (d directory) removeEmptyDirs(dir string) {
	for dir != "." && syscall.Rmdir(d.Path(dir)) == nil {
		dir = path.Dir(dir)
	}
}

func (d directory) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	if err := d.check(ctx, name); err != nil {
		return nil, 0, err
	}
	file, err := os.Open(d.Path(name))
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	if err == nil && info.IsDir() {
		err = &fs.PathError{Op: "open", Path: file.Name(), Err: syscall.EISDIR}
	}
	if err != nil {
		file.Close()
		return nil, 0, err
	}
	return &fileReader{ctx: ctx, file: file, remaining: info.Size()}, info.Size(), nil
}

func (d directory) List(ctx context.Context, dir string) ([]Entry, error) {
	if err := d.check(ctx, dir); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(d.Path(dir))
	if err != nil && (dir == "" || !errors.Is(err, fs.ErrNotExist)) {
		return nil, err
	}
	var entries []Entry
	for _, file := range files {
		info, err := os.Stat(d.Path(path.Join(dir, file.Name())))
		switch {
		case errors.Is(err, fs.ErrNotExist): // deleted or renamed since ReadDir
		case err != nil:
			return nil, err
		case info.IsDir():
			entries = append(entries, Entry{Name: file.Name(), IsDir: true})
		default:
			entries = append(entries, Entry{Name: file.Name(), Size: info.Size()})
		}
	}
	return entries, nil
}

func (d directory) Delete(ctx context.Context, name string) error {
	if err := d.check(ctx, name); err != nil {
		return err
	}
	if err := os.Remove(d.Path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.removeEmptyDirs(path.Dir(name))
	return nil
}

type fileUpload struct {
	ctx  context.Context
	dir  directory
	name string
	temp *os.File
	err  error // of the first failed Write
}

func (u *fileUpload) Write(p []byte) (n int, err error) {
	if u.err = cmp.Or(u.err, u.ctx.Err()); u.err == nil {
		n, u.err = u.temp.Write(p)
	}
	return n, u.err
}

func (u *fileUpload) Commit() error {
	if err := cmp.Or(u.err, u.temp.Sync(), u.temp.Close(), u.ctx.Err()); err != nil {
		return err
	}
	if err := os.Rename(u.temp.Name(), u.dir.Path(u.name)); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(u.temp.Name()))
}

func (u *fileUpload) Abort() {
	u.temp.Close()
	_ = os.Remove(u.temp.Name()) // Commit may have renamed the file; List shows it if it remains
	u.dir.removeEmptyDirs(path.Dir(u.name))
}

// fileReader reads exactly the size that Open returned.
type fileReader struct {
	ctx       context.Context
	file      *os.File
	remaining int64
}

func (r *fileReader) Read(p []byte) (int, error) {
	if r.remaining == 0 {
		return 0, io.EOF
	}
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.file.Read(p[:min(int64(len(p)), r.remaining)])
	r.remaining -= int64(n)
	if err == io.EOF {
		err = &fs.PathError{Op: "read", Path: r.file.Name(), Err: errors.New("the file was truncated while it was being read")}
	}
	return n, err
}

func (r *fileReader) Close() error { return r.file.Close() }
