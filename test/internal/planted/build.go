package planted

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"time"
)

// editedVariable is the environment variable in which RunTest names the directory with the edited files. The scaling test reads it,
// because that test builds a program of its own.
const editedVariable = "QUORUMKV_EDITED_FILES"

// editedDir is the subdirectory of a build that has the edited files, at their paths in the repository.
const editedDir = "edited"

// testTimeout is the time after which a test counts as failed. It exceeds testkit.Timeout, so that a test can report what it waited for.
const testTimeout = 3 * time.Minute

// Build builds a program, such as [Server], with the edits applied, and returns the path of the binary. It writes to dir, which must not
// hold another build.
func (t Tree) Build(dir, command string, edits []Edit) (binary string, err error) {
	return t.build(dir, command, edits, "build")
}

func (t Tree) build(dir, pkg string, edits []Edit, goArgs ...string) (binary string, err error) {
	overlay, err := t.writeOverlay(dir, edits)
	if err != nil {
		return "", err
	}
	binary = filepath.Join(dir, path.Base(pkg))
	// The go command runs in the package's directory, so that the package can belong to any module of the repository. Linking is
	// faster without debug information.
	if _, err := goCommand(t.Path(pkg), append(goArgs, "-ldflags=-w", "-overlay", overlay, "-o", binary, ".")...); err != nil {
		return "", fmt.Errorf("build %s: %w", pkg, err)
	}
	return binary, nil
}

// writeOverlay writes the edited files below dir, and returns the path of the argument for -overlay.
func (t Tree) writeOverlay(dir string, edits []Edit) (string, error) {
	files, err := t.Apply(edits)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Join(dir, editedDir), 0o700); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for name, content := range files {
		edited := filepath.Join(dir, editedDir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(edited), 0o700); err != nil {
			return "", err
		}
		if err := os.WriteFile(edited, []byte(content), 0o600); err != nil {
			return "", err
		}
		replace[t.Path(name)] = edited
	}
	encoded, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, encoded, 0o600)
}

// RunTest builds the tests of a package in dir, with the edits applied, and runs those that match the pattern. It returns the first line
// that reports a failure, or "" if all tests pass. A failed build and a pattern that matches no test are errors.
func (t Tree) RunTest(ctx context.Context, dir, pkg, pattern string, edits []Edit) (failure string, err error) {
	binary, err := t.build(dir, pkg, edits, "test", "-c", "-vet=off")
	if err != nil {
		return "", err
	}
	run := func(ctx context.Context, pattern string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, binary, "-test.run", pattern, "-test.v")
		cmd.Dir = t.Path(pkg)
		cmd.Env = append(cmd.Environ(), editedVariable+"="+filepath.Join(dir, editedDir))
		return cmd.CombinedOutput()
	}
	// TestMain may build programs. That fills the build cache here, so that a slow build is not mistaken for a test that hangs.
	if out, err := run(ctx, "^$"); err != nil {
		return "", fmt.Errorf("set up the tests of %s: %w\n%s", pkg, err, out)
	}
	limited, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	out, err := run(limited, pattern)
	var exit *exec.ExitError
	switch {
	case err == nil && !bytes.Contains(out, []byte("--- PASS")):
		return "", fmt.Errorf("no test of %s matches %s", pkg, pattern)
	case err == nil:
		return "", nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case limited.Err() != nil:
		return fmt.Sprintf("the test did not finish within %v", testTimeout), nil
	case !errors.As(err, &exit):
		return "", fmt.Errorf("run the tests of %s: %w", pkg, err)
	}
	for line := range strings.Lines(string(out)) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "--- FAIL") || strings.HasPrefix(line, "panic: ") {
			return line, nil
		}
	}
	return "", fmt.Errorf("the tests of %s ended with %w, but none failed:\n%s", pkg, err, out)
}
