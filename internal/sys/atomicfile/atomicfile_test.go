package atomicfile

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

var variants = map[string]Options{
	"random name": {Mode: 0o644},
	"fixed name":  {Mode: 0o600, TempSuffix: ".part"},
}

var must = testkit.Must

// wantAlone fails if the directory of path has any other entry.
func wantAlone(t *testing.T, path string) {
	t.Helper()
	if entries, err := os.ReadDir(filepath.Dir(path)); err != nil || len(entries) != 1 || entries[0].Name() != filepath.Base(path) {
		t.Errorf("the directory has %v (%v)", entries, err)
	}
}

func TestWriteReplacesTheFile(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no permission bits, and does not replace an open file")
	}
	for name, o := range variants {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			must(t, os.WriteFile(path, []byte("old"), 0o400))
			reader, err := os.Open(path)
			must(t, err)
			defer reader.Close()

			must(t, Write(path, []byte("new"), o))
			if got, err := io.ReadAll(reader); string(got) != "old" {
				t.Errorf("an earlier reader sees %q (%v)", got, err)
			}
			if got, err := os.ReadFile(path); string(got) != "new" {
				t.Errorf("the file has %q (%v)", got, err)
			}
			info, err := os.Stat(path)
			must(t, err)
			if info.Mode() != o.Mode {
				t.Errorf("mode %v, want %v", info.Mode(), o.Mode)
			}
			wantAlone(t, path)
		})
	}
}

func TestFailedWriteRemovesTheTemporaryFile(t *testing.T) {
	for name, o := range variants {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "directory")
			must(t, os.Mkdir(path, 0o700))
			if err := Write(path, []byte("new"), o); err == nil {
				t.Error("a directory was replaced")
			}
			wantAlone(t, path)
		})
	}
}

func TestWriteReusesTheTemporaryFileOfACrash(t *testing.T) {
	path, o := filepath.Join(t.TempDir(), "file"), variants["fixed name"]
	must(t, os.WriteFile(path+o.TempSuffix, []byte("longer than the new content"), o.Mode))
	must(t, Write(path, []byte("new"), o))
	if got, err := os.ReadFile(path); string(got) != "new" {
		t.Errorf("the file has %q (%v)", got, err)
	}
	wantAlone(t, path)
}
