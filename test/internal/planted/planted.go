// Package planted implements mutation testing: it reads the planted bugs in test/faults/zoo/bugs, and builds programs and tests that contain one.
// The command test/faults/zoo checks that every bug is detected.
//
// No bug is in the product's code, not even behind a switch. A bug is a list of edits, and the go command compiles the edited files in
// place of the real ones (go build -overlay). Each edit must match exactly once, so a bug cannot silently lose its effect when the code
// changes.
//
// # Format
//
// A file is a sequence of bugs. A line that starts with # is a comment.
//
//	bug: log-reader-gone
//	what: A member exits when it logs after the reader of its log has gone.
//	detector: test cmd/quorumkv TestMemberOutlivesLogReader/gone
//	file: cmd/quorumkv/serve.go
//	-	outliveReaders()
//
// Each "file" line starts an edit. The edit is written like a hunk of a unified diff: a line that starts with - is removed, a line that
// starts with + is added, and a line that starts with a space is context. An empty line within an edit is context too. The context and
// the removed lines together must occur exactly once in the file, as whole lines. Edits apply in order, and a file may have several.
//
// The detector is one of the following:
//
//	sim [SEED]              A seed of the simulator fails. SEED is tried first, which saves minutes if few seeds find the bug.
//	                        If a change of timing makes SEED pass, the search continues from seed 1.
//	test PACKAGE PATTERN    The tests that "go test -run PATTERN" selects in the directory PACKAGE fail.
//	drill NAME FLAG...      The drill reports that a guarantee in one of the bug's "violates" lines is violated. It must name the
//	                        operations that prove the violation, unless the bug has the line "operations: none".
//	lifecycle COMMAND       With the bug in cmd/quorumkv or cmd/quorumctl, the lifecycle test fails the check in the "violates" line,
//	                        at the first step that completes the bug's "scenario". See test/e2e/lifecycle.
//
// A bug may also have the line "drawn: PACKAGE SEED MESSAGE". With the bug in the server, that seed of test/e2e/skewed or test/faults/memorylimit fails
// with the message. "zoo -drawn" checks these lines.
package planted

import (
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const module = "github.com/quorumkv/quorumkv"

// The programs that can contain a bug, as directories of the repository.
const (
	Server    = "cmd/quorumkv"
	Quorumctl = "cmd/quorumctl"
	Simulator = "test/tools/sim/cmd/sim"
)

// Detector is the kind of test that must find a bug.
type Detector string

// The package comment describes the detectors.
const (
	Sim       Detector = "sim"
	Test      Detector = "test"
	Drill     Detector = "drill"
	Lifecycle Detector = "lifecycle"
)

// Bug is one way to break the product.
type Bug struct {
	Name     string
	What     string
	Position string // the file and line that define the bug
	Edits    []Edit

	Detector Detector
	Args     []string // the words after the detector's name
	// Violates names the guarantees of a drill, or the check of the lifecycle test, that the bug violates. A drill stops at the first
	// violation, so it need not report all of them.
	Violates []string
	// NoOperations is set if no request is to blame for the violation, so that a drill cannot name one.
	NoOperations bool
	// Scenario is the combination of steps in which the lifecycle test finds the bug.
	Scenario string
	// Drawn is nil unless a seed of drawn data is known to find the bug too.
	Drawn *Drawn
}

// DetectedBy returns the detector with its arguments.
func (b Bug) DetectedBy() string {
	return strings.Join(append([]string{string(b.Detector)}, b.Args...), " ")
}

// Seed returns the simulator seed to try first, or 0.
func (b Bug) Seed() uint64 {
	seed, _ := strconv.ParseUint(strings.Join(b.Args, " "), 10, 64)
	return seed
}

// Edit replaces consecutive lines of a source file.
type Edit struct {
	File     string // relative to the root of the repository
	Old, New string // every line ends with a newline
}

// Tree is the root directory of a checkout of the repository.
type Tree string

// FindTree returns the checkout that contains the working directory.
func FindTree() (Tree, error) {
	out, err := goCommand("", "list", "-m", "-f", "{{.Dir}}", module)
	return Tree(strings.TrimSpace(string(out))), err
}

// Path returns the path of a file or directory of the repository.
func (t Tree) Path(name string) string { return filepath.Join(string(t), filepath.FromSlash(name)) }

// Apply returns the edited content of every file that the edits change, by file name.
func (t Tree) Apply(edits []Edit) (map[string]string, error) {
	files := map[string]string{}
	for _, e := range edits {
		content, ok := files[e.File]
		if !ok {
			raw, err := os.ReadFile(t.Path(e.File))
			if err != nil {
				return nil, err
			}
			content = string(raw)
		}
		edited, err := e.apply(content)
		if err != nil {
			return nil, err
		}
		files[e.File] = edited
	}
	return files, nil
}

func (e Edit) apply(content string) (string, error) {
	// The leading newline anchors the match at the start of a line.
	text, old := "\n"+content, "\n"+e.Old
	at := strings.Index(text, old)
	switch {
	case at < 0:
		return "", fmt.Errorf("%s no longer has these lines; update the bug:\n%s", e.File, e.Old)
	case at != strings.LastIndex(text, old):
		return "", fmt.Errorf("%s has these lines more than once; add context to the edit:\n%s", e.File, e.Old)
	}
	return content[:at] + e.New + content[at+len(e.Old):], nil
}

// Validate checks, without compiling anything, that the bug's edits apply and leave valid syntax, and that the test it names exists.
func (t Tree) Validate(b Bug) error {
	files, err := t.Apply(b.Edits)
	if err != nil {
		return err
	}
	for name, content := range files {
		if _, err := parser.ParseFile(token.NewFileSet(), name, content, parser.SkipObjectResolution); err != nil {
			return err
		}
	}
	if b.Detector == Test {
		return t.findTest(b.Args[0], b.Args[1])
	}
	return nil
}

// findTest looks for the test function whose name starts the pattern.
func (t Tree) findTest(pkg, pattern string) error {
	name, _, _ := strings.Cut(strings.Trim(pattern, "^$"), "/")
	files, err := filepath.Glob(t.Path(pkg + "/*_test.go"))
	if err != nil {
		return err
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil || strings.Contains(string(content), "func "+name+"(t *testing.T)") {
			return err
		}
	}
	return fmt.Errorf("%s has no test %s", pkg, name)
}

// Find returns the bug with the given name.
func Find(bugs []Bug, name string) (Bug, error) {
	i := slices.IndexFunc(bugs, func(b Bug) bool { return b.Name == name })
	if i < 0 {
		return Bug{}, fmt.Errorf("no planted bug is named %q", name)
	}
	return bugs[i], nil
}

// goCommand runs the go command in dir, and returns its standard output.
func goCommand(dir string, args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("go %s: %w\n%s", args[0], err, exit.Stderr)
	}
	return out, err
}
