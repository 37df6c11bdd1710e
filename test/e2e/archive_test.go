package e2e

import (
	"os/exec"
	"testing"
)

// pack keeps the data directories below folder, without what only reserves space.
func pack(t *testing.T, folder, archive string) {
	t.Helper()
	sparse := t.TempDir()
	mustRun(t, "cp", "--archive", "--sparse=always", folder+"/.", sparse)
	tar(t, "--create", "--gzip", "--sparse", "--file", archive, "--directory", sparse, "--owner=0", "--group=0", "--mtime=@0",
		"--exclude=ballast", "--exclude=next.tmp", "--exclude=*.sock", ".")
}

func unpack(t *testing.T, archive, folder string) {
	t.Helper()
	tar(t, "--extract", "--gzip", "--file", archive, "--directory", folder)
}

func tar(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("tar", args...).CombinedOutput(); err != nil {
		t.Fatalf("tar %v: %v\n%s", args, err, out)
	}
}
