package testkit

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// DependOnTree invalidates the test's cached result when a file below root changes. The go command tracks the directories that a test
// reads, but not what its subprocesses read, so a test that runs "go list" or "go build" must call it.
func DependOnTree(t testing.TB, root string) {
	t.Helper()
	Must(t, filepath.WalkDir(root, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && entry.Name() == ".git" {
			return fs.SkipDir
		}
		return nil // a directory that cannot be read is not a source of the subprocess either
	}))
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

// ShellBlocks returns the sh code blocks below a second-level heading of a Markdown file. The test fails if there is no block.
func ShellBlocks(t testing.TB, path, heading string) (blocks []string) {
	t.Helper()
	page, err := os.ReadFile(path)
	Must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, match := range shellBlock.FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, match[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no commands in a section %q", path, heading)
	}
	return blocks
}
