package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyNewFilesAreReported(t *testing.T) {
	// The second checkout gets its results from staticcheck's cache, with the paths of the first.
	t.Setenv("GOFLAGS", "-trimpath")
	t.Setenv("STATICCHECK_CACHE", t.TempDir())
	t.Run("first checkout", testCheckout)
	t.Run("second checkout", testCheckout)
}

func testCheckout(t *testing.T) {
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, "test"), 0o700); err != nil {
		t.Fatal(err)
	}
	lint := func(files map[string]string) (string, error) {
		t.Helper()
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(root, "test", name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var out strings.Builder
		err := run(&out, root, "test", []string{"test/old.go"})
		return out.String(), err
	}

	out, err := lint(map[string]string{
		"go.mod": "module example.com/p\n\ngo 1.27.0\n",
		"old.go": "package p\n\nfunc unusedOld() {}\n",
		"new.go": "package p\n",
	})
	if err != nil {
		t.Errorf("a problem in an exempt file: %v\n%s", err, out)
	}
	out, err = lint(map[string]string{"new.go": "package p\n\nfunc unusedNew() {}\n"})
	if !errors.Is(err, errReported) || !strings.Contains(out, "unusedNew") || strings.Contains(out, "unusedOld") {
		t.Errorf("a problem in a new file: %v\n%s", err, out)
	}
	out, err = lint(map[string]string{"new.go": "package p\n", "old.go": "package p\n\nvar V = undefined\n"})
	if err == nil {
		t.Errorf("a package that does not compile passes:\n%s", out)
	}
}
