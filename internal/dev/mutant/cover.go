package mutant

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

// editsVariable is the environment variable in which RunTest passes its edits to the test, as JSON.
const editsVariable = "QUORUMKV_MUTANT_EDITS"

// BuildCovered builds a command of the module into dir, with atomic coverage counters in the packages that match the patterns, and
// returns the path of the binary. In a test that [RunTest] runs, the command gets the same edits as the test.
func BuildCovered(dir, command string, patterns []string) (binary string, err error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	if encoded := os.Getenv(editsVariable); encoded != "" {
		var edits []Edit
		if err := json.Unmarshal([]byte(encoded), &edits); err != nil {
			return "", fmt.Errorf("decode %s: %w", editsVariable, err)
		}
		// The cover tool ignores -overlay, so the edited files have to exist.
		edited := filepath.Join(dir, "src")
		if err := writeEditedTree(edited, root, edits); err != nil {
			return "", fmt.Errorf("copy the sources: %w", err)
		}
		root = edited
	}
	binary = filepath.Join(dir, path.Base(command))
	cmd := exec.Command("go", "build", "-buildvcs=false", "-covermode=atomic", "-coverpkg="+strings.Join(patterns, ","), "-o", binary, "./"+command)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build -cover ./%s: %w\n%s", command, err, out)
	}
	return binary, nil
}

// writeEditedTree makes dir a version of root with the edits applied. It copies the top-level directories that have edits, and links
// to everything else.
func writeEditedTree(dir, root string, edits []Edit) error {
	files, err := Apply(root, edits)
	if err != nil {
		return err
	}
	edited := map[string]bool{}
	for name := range files {
		top, _, _ := strings.Cut(name, "/")
		edited[top] = true
	}
	entries, err := os.ReadDir(root)
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		from, to := filepath.Join(root, e.Name()), filepath.Join(dir, e.Name())
		if edited[e.Name()] {
			err = os.CopyFS(to, os.DirFS(from))
		} else {
			err = os.Symlink(from, to)
		}
		if err != nil {
			return err
		}
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, filepath.FromSlash(name)), []byte(content), 0o600); err != nil {
			return err
		}
	}
	return nil
}
