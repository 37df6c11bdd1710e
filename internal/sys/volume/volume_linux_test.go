package volume

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Only an empty volume is claimed. Whether it then belongs to the server is tested in containers: make suite NAME=drills-docker.
func TestVolumeRefuses(t *testing.T) {
	dir := t.TempDir()
	for path, want := range map[string]string{
		dir:                           "is not a volume",
		"/":                           "is not empty",
		filepath.Join(dir, "missing"): "no such file",
	} {
		if err := Volume(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", path, err, want)
		}
	}
}

// Outside the image the server runs no other program, and keeps what its process may do.
func TestAskOutsideTheImage(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	ran := filepath.Join(t.TempDir(), "ran")
	quorumctl := filepath.Join(filepath.Dir(self), "quorumctl")
	if err := os.WriteFile(quorumctl, []byte("#!/bin/sh\n: >'"+ran+"'\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	defer os.Remove(quorumctl)
	before := noNewPrivileges(t)
	if Ask(filepath.Join(t.TempDir(), "missing")) {
		t.Error("claimed something")
	}
	if _, err := os.Stat(ran); err == nil {
		t.Error("quorumctl was run")
	}
	if after := noNewPrivileges(t); after != before {
		t.Errorf("no_new_privs changed from %d to %d", before, after)
	}
}

func noNewPrivileges(t *testing.T) int {
	t.Helper()
	set, err := unix.PrctlRetInt(unix.PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	return set
}
