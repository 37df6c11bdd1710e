package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The server has no port to Windows: that has to be noticed.
func TestNoticesWhatDoesNotCompile(t *testing.T) {
	root, err := filepath.Abs("../../../../..")
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	err = run(&out, root, []offer{{system: "windows", processor: "amd64", patterns: []string{"./cmd/quorumkv"}}})
	if !errors.Is(err, errBroken) || !strings.Contains(out.String(), "windows/amd64: ") {
		t.Errorf("%v:\n%s", err, out.String())
	}
}

func TestNoticesATestThatNeedsLinux(t *testing.T) {
	root := t.TempDir()
	for name, content := range map[string]string{
		"go.mod": "module " + module + "p", "p.go": "package p", "p_linux.go": "package p; var onLinux int", "p_test.go": "package p; var _ = onLinux",
	} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var out bytes.Buffer
	err := run(&out, root, []offer{{system: "darwin", processor: "arm64", tests: true, patterns: []string{"./..."}}})
	if !errors.Is(err, errBroken) || !strings.Contains(out.String(), "undefined: onLinux") {
		t.Errorf("%v:\n%s", err, out.String())
	}
}
