package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"
)

// An archive holds files by their paths. The name of a directory ends with a slash.
type archive map[string]file

type file struct {
	mode fs.FileMode
	data []byte
}

var directory = file{mode: fs.ModeDir | 0o755}

// put adds a file and its parent directories.
func (a archive) put(name string, f file) {
	a[name] = f
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		a[dir+"/"] = directory
	}
}

// add adds the file or the directory tree at source under the given name. It follows symbolic links, and keeps only the owner's
// permission to execute, so the archive does not depend on the umask of the checkout.
func (a archive) add(name, source string) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		f := file{mode: 0o644}
		if info.Mode()&0o100 != 0 {
			f.mode = 0o755
		}
		f.data, err = os.ReadFile(source)
		a.put(name, f)
		return err
	}
	entries, err := os.ReadDir(source)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.Name() == "__pycache__" || entry.Name() == ".DS_Store" { // Python and macOS leave these in a checkout
			continue
		}
		if err := a.add(path.Join(name, entry.Name()), filepath.Join(source, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

// names returns the sorted paths, in which each directory precedes its files.
func (a archive) names() []string { return slices.Sorted(maps.Keys(a)) }

// writeTarGz writes the archive with the user and group ID 0.
func (a archive) writeTarGz(to string, at time.Time) error {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range a.names() {
		f := a[name]
		header := &tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: int64(f.mode.Perm()), Size: int64(len(f.data)), ModTime: at}
		if f.mode.IsDir() {
			header.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		if _, err := w.Write(f.data); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return writeGzip(to, out.Bytes())
}

func (a archive) writeZip(to string, at time.Time) error {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, name := range a.names() {
		header := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: at}
		header.SetMode(a[name].mode)
		content, err := w.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := content.Write(a[name].data); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return os.WriteFile(to, out.Bytes(), 0o644)
}

// writeGzip writes a compressed file whose header has no name and no time.
func writeGzip(to string, data []byte) error {
	var out bytes.Buffer
	w, err := gzip.NewWriterLevel(&out, gzip.BestCompression)
	if err != nil {
		return err
	}
	_, err = w.Write(data)
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	return os.WriteFile(to, out.Bytes(), 0o644)
}
