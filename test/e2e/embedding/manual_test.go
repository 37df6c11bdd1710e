package embedding

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// userProgram declares the names that the manual takes for granted. Its verbs are the code block, and the calls in the text of the sections
// about embedding and about tests.
const userProgram = `package user

import (
	"context"
	"log/slog"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/server"
	"github.com/quorumkv/quorumkv/server/configfile"
	"github.com/quorumkv/quorumkv/server/servertest"
)

func _(ctx context.Context) error {
%s
return err
}

func _(ctx context.Context, cfg server.Config, logger *slog.Logger, path string, member *server.Embedded) {
%s
}

func _(t *testing.T) {
member, cluster := servertest.Start(t), servertest.StartCluster(t, 3)
%s
}
`

var (
	goBlock = regexp.MustCompile("(?s)```go\n(.*?)```")
	call    = regexp.MustCompile("`((?:<-)?(?:server|configfile|servertest|member|cluster)\\.\\w+\\([^`]*\\))`")
)

// code returns what a pattern captures in a part of the manual, one match on each line.
func code(t *testing.T, pattern *regexp.Regexp, text string) string {
	t.Helper()
	var lines []string
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		lines = append(lines, match[1])
	}
	if len(lines) == 0 {
		t.Fatalf("nothing in the manual matches %s", pattern)
	}
	return strings.Join(lines, "\n")
}

// TestManualCompiles builds the code of docs/embedding.md, and the examples that it links to, in a module that cannot import internal packages.
func TestManualCompiles(t *testing.T) {
	root, err := filepath.Abs("../../..")
	testkit.Must(t, err)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		testkit.Must(t, err)
		return string(text)
	}
	embedding, tests, _ := strings.Cut(read("docs/embedding.md"), "\n## Test with")
	dir := t.TempDir()
	for name, text := range map[string]string{
		// With the requirements of this module, the build needs no network and finds the dependencies in the build cache.
		"go.mod":              read("test/go.mod"),
		"go.sum":              read("test/go.sum"),
		"user.go":             fmt.Sprintf(userProgram, code(t, goBlock, embedding), code(t, call, embedding), code(t, call, tests)),
		"examples/example.go": read("server/servertest/example_test.go"),
		"examples/fake.go":    "package servertest_test\nimport \"testing\"\ntype fakeT struct{ testing.TB }\nfunc (*fakeT) finish() {}\n",
	} {
		name = filepath.Join(dir, name)
		testkit.Must(t, os.MkdirAll(filepath.Dir(name), 0o700))
		testkit.Must(t, os.WriteFile(name, []byte(text), 0o600))
	}
	for _, args := range [][]string{
		{"mod", "edit", "-module=example.com/user", "-replace=github.com/quorumkv/quorumkv=" + root},
		{"build", "./..."},
	} {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("go %s: %v\n%s", args[0], err, out)
		}
	}
}
