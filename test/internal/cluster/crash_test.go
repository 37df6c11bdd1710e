package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestRunUntilCrash uses this test binary as the program, which TestRenameTwice turns into one that renames a file.
func TestRunUntilCrash(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(renameEnv, "1")
	n := &Node{Name: "n1", work: t.TempDir(), program: Program{Path: self}, args: []string{"-test.run=^TestRenameTwice$"}}
	if err := os.WriteFile(filepath.Join(n.work, "first"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	err = n.RunUntilCrash(func(call FileCall) bool { return call.RenameTo == "third" })
	if errors.Is(err, ErrNoSeccomp) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	if files, _ := filepath.Glob(filepath.Join(n.work, "*")); len(files) != 1 || filepath.Base(files[0]) != "second" {
		t.Errorf("the files after the crash are %v, want only the result of the first rename", files)
	}
}

const renameEnv = "CLUSTER_TEST_RENAME"

func TestRenameTwice(t *testing.T) {
	if os.Getenv(renameEnv) == "" {
		t.Skip("TestRunUntilCrash runs it")
	}
	if err := errors.Join(os.Rename("first", "second"), os.Rename("second", "third")); err != nil {
		t.Fatal(err)
	}
}
