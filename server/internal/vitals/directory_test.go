package vitals

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestDirectoryIsWritten(t *testing.T) {
	dir, old := t.TempDir(), time.Unix(1e9, 0)
	testkit.Must(t, os.Chtimes(dir, old, old))
	d := NewDirectory(dir)
	testkit.Must(t, d.Test(time.Hour))
	if err := d.Test(time.Nanosecond); !errors.Is(err, ErrSlow) {
		t.Errorf("a write that exceeded its limit: %v", err)
	}
	if info, err := os.Stat(dir); err != nil || !info.ModTime().After(old) {
		t.Errorf("the directory is unchanged: %v", err)
	}
}

func TestLostDirectory(t *testing.T) {
	for command, want := range map[string]error{
		"rm -r wal":                   ErrLost,
		"rm wal/*":                    ErrLost,
		"rm -r wal && touch wal":      ErrLost,
		"mv wal old && cp -R old wal": ErrLost,
		"cp -R wal old && rm -r wal && cp -R old wal": ErrLost,
		"mv wal/1.log wal/2.log":                      nil,
		"mv wal old && ln -s old wal":                 nil,
	} {
		parent := t.TempDir()
		run := func(command string) {
			shell := exec.Command("sh", "-c", command)
			shell.Dir = parent
			testkit.Must(t, shell.Run())
		}
		run("mkdir wal && touch wal/1.log")
		open, err := os.Open(filepath.Join(parent, "wal", "1.log")) // as a member does
		testkit.Must(t, err)
		t.Cleanup(func() { open.Close() })
		d := NewDirectory(filepath.Join(parent, "wal"), "*.log", "not-repaired-yet")
		run(command)
		for range 2 {
			if err := d.Test(time.Hour); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", command, err, want)
			}
		}
	}
}

func TestUnwritableDirectory(t *testing.T) {
	dir := t.TempDir()
	d := NewDirectory(dir)
	program, protect, release := "chmod", "u-w", "u+w"
	if os.Geteuid() == 0 {
		program, protect, release = "chattr", "+i", "-i"
	}
	if output, err := exec.Command(program, protect, dir).CombinedOutput(); err != nil {
		t.Skipf("cannot protect a directory with %s: %v: %s", program, err, output)
	}
	if err := d.Test(time.Hour); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %v, want a lack of permission", err)
	}
	testkit.Must(t, exec.Command(program, release, dir).Run())
	testkit.Must(t, d.Test(time.Hour))
}
