package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
)

func TestDirMustExist(t *testing.T) {
	s := NewDir(filepath.Join(t.TempDir(), "missing"))
	_, listErr := s.List(t.Context(), "")
	for _, err := range []error{listErr, Put(t.Context(), s, "a/b", nil)} {
		if _, ok := errors.AsType[*fs.PathError](err); !ok || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("got %v, want a PathError with ErrNotExist", err)
		}
	}
}

func TestDirUpload(t *testing.T) {
	s := NewDir(t.TempDir())
	must(t, Put(t.Context(), s, "a/b/c", []byte("old")))
	for name, want := range map[string]fs.FileMode{"a": 0o700, "a/b": 0o700, "a/b/c": 0o600} {
		info, err := os.Stat(s.Path(name))
		must(t, err)
		if runtime.GOOS != "windows" && info.Mode().Perm() != want {
			t.Errorf("%s has mode %v, want %v", name, info.Mode(), want)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	upload, err := s.Create(ctx, "a/b/c", 0)
	must(t, err)
	_, err = upload.Write([]byte("new"))
	must(t, err)
	if entries, _ := s.List(ctx, "a/b"); len(entries) != 2 || !strings.HasSuffix(entries[1].Name, ".part") {
		t.Errorf("List during an upload: %v", entries)
	}
	cancel()
	if err := upload.Commit(); !errors.Is(err, context.Canceled) {
		t.Errorf("Commit: %v, want context.Canceled", err)
	}
	upload.Abort()
	if got, err := read(t, s, "a/b/c"); got != "old" {
		t.Errorf("after Abort: %q, %v", got, err)
	}

	must(t, s.Delete(t.Context(), "a/b/c"))
	if entries, err := s.List(t.Context(), ""); len(entries) != 0 || err != nil {
		t.Errorf("List after the last Delete: %v, %v", entries, err)
	}
}

func TestDirRejectsNamesOutsideIt(t *testing.T) {
	if err := Put(t.Context(), NewDir(t.TempDir()), "../x", nil); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("got %v, want ErrInvalid", err)
	}
}

func TestDirReportsTruncation(t *testing.T) {
	s := NewDir(t.TempDir())
	must(t, Put(t.Context(), s, "a", []byte("content")))
	r, _, err := s.Open(t.Context(), "a")
	must(t, err)
	defer r.Close()
	must(t, os.Truncate(s.Path("a"), 3))
	if got, err := io.ReadAll(r); err == nil {
		t.Errorf("read %q without an error", got)
	}
}

func TestDirCreateDuringDelete(t *testing.T) {
	s := NewDir(t.TempDir())
	var writers sync.WaitGroup
	for i := range 2 {
		writers.Go(func() {
			name := fmt.Sprint("shared/", i)
			for range 30 {
				if err := errors.Join(Put(t.Context(), s, name, nil), s.Delete(t.Context(), name)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
}
