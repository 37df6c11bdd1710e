package planted

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/check"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

func repository(t *testing.T) Tree {
	t.Helper()
	tree, err := FindTree()
	testkit.Must(t, err)
	return tree
}

// TestEveryBugApplies fails when code that a bug edits has changed. "make suite NAME=zoo" shows that the bugs compile and are found.
func TestEveryBugApplies(t *testing.T) {
	tree := repository(t)
	bugs, err := tree.Bugs()
	testkit.Must(t, err)
	guarantees := check.All(&history.History{}).Checks
	for _, b := range bugs {
		if err := tree.Validate(b); err != nil {
			t.Errorf("%s: bug %s: %v", b.Position, b.Name, err)
		}
		if b.Detector != Drill {
			continue
		}
		if _, ok := drill.Find(b.Args[0]); !ok {
			t.Errorf("%s: there is no drill %q", b.Position, b.Args[0])
		}
		for _, name := range b.Violates {
			if !slices.ContainsFunc(guarantees, func(c report.Check) bool { return c.Promise == name }) {
				t.Errorf("%s: drills check no guarantee %q", b.Position, name)
			}
		}
	}
}

func TestParse(t *testing.T) {
	bugs, err := parse("f.txt", `# A comment.
bug: one
what: It fails: always.
detector: drill pause --rounds 1
violates: lease
violates: watch
operations: none
file: a.go
 first

-old
+new
+

# Another comment.
file: b.go
-file: gone

`)
	want := []Bug{{
		Name: "one", What: "It fails: always.", Position: "f.txt:2",
		Detector: Drill, Args: []string{"pause", "--rounds", "1"}, Violates: []string{"lease", "watch"}, NoOperations: true,
		Edits: []Edit{{"a.go", "first\n\nold\n", "first\n\nnew\n\n"}, {"b.go", "file: gone\n", ""}},
	}}
	if err != nil || !reflect.DeepEqual(bugs, want) {
		t.Errorf("got %+v, %v\nwant %+v", bugs, err, want)
	}
}

func TestParseRejectsMistakes(t *testing.T) {
	const valid = "bug: b\nwhat: w\ndetector: sim\nfile: a.go\n-old\n"
	for _, c := range []struct{ old, new, want string }{
		{"bug: b\n", "", "f.txt:1: the first line"},
		{"what: w\n", "", `"what" line`},
		{"sim", "sim\ndrawn: test/e2e/skewed 5", `"drawn" needs`},
		{"sim", "fuzz", "detector"},
		{"sim", "sim 1 2", "detector"},
		{"sim", "test server", "detector"},
		{"sim", "drill pause", "detector"},
		{"sim", "lifecycle cmd/quorumkv\nviolates: v", "detector"},
		{"file: a.go\n", "", "f.txt:4: an edit must start"},
		{"file: a.go\n-old\n", "", "needs edits"},
		{"-old", "\told", "f.txt:5: "},
		{"-old", " old", "change something"},
		{"-old", "+new", "must match lines"},
	} {
		if _, err := parse("f.txt", strings.Replace(valid, c.old, c.new, 1)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q instead of %q: error %v, want %q", c.new, c.old, err, c.want)
		}
	}
}

func TestEditMustMatchOnce(t *testing.T) {
	for content, want := range map[string]string{ // "" stands for an error
		"a\nb\nc\n": "a\n!\nc\n",
		"b\nab\n":   "!\nab\n",
		"a\nb\nb\n": "",
		"ab\nbc\n":  "",
		"":          "",
	} {
		if got, err := (Edit{Old: "b\n", New: "!\n"}).apply(content); got != want || (err != nil) != (want == "") {
			t.Errorf("%q became %q with error %v, want %q", content, got, err, want)
		}
	}
}

func TestValidate(t *testing.T) {
	tree := Tree(t.TempDir())
	testkit.Must(t, os.WriteFile(tree.Path("f_test.go"), []byte("package f\nvar a = 1\nfunc TestF(t *testing.T) {}\n"), 0o600))
	for _, c := range []struct {
		old, new, test string
		ok             bool
	}{
		{"var a = 1\n", "var a = 2\n", "^TestF/case$", true},
		{"var a = 1\n", "var a = 2\n", "^TestG$", false},
		{"var a = 1\n", "var a = )\n", "^TestF$", false},
		{"var b = 1\n", "var b = 2\n", "^TestF$", false},
	} {
		b := Bug{Detector: Test, Args: []string{".", c.test}, Edits: []Edit{{"f_test.go", c.old, c.new}}}
		if err := tree.Validate(b); (err == nil) != c.ok {
			t.Errorf("%+v: error %v", c, err)
		}
	}
}

// TestTypeCheck edits two packages, of which one uses an addition to the other.
func TestTypeCheck(t *testing.T) {
	tree := Tree(t.TempDir())
	for name, text := range map[string]string{
		"go.mod":           "module " + module + "\n",
		"low/low.go":       "package low\ntype T struct{}\n",
		"middle/middle.go": "package middle\nimport \"" + module + "/low\"\nfunc New() low.T { return low.T{} }\n",
		"high/high.go":     "package high\nimport \"" + module + "/middle\"\nvar _ = middle.New()\n",
	} {
		dir, _, _ := strings.Cut(strings.TrimSuffix(name, "go.mod"), "/")
		testkit.Must(t, os.MkdirAll(tree.Path(dir), 0o700))
		testkit.Must(t, os.WriteFile(tree.Path(name), []byte(text), 0o600))
	}
	define := Edit{"low/low.go", "type T struct{}\n", "import \"errors\"\ntype T struct{ Added int }\nvar _ = errors.New\n"}
	use := Edit{"high/high.go", "var _ = middle.New()\n", "var _ = middle.New().Added\n"}
	both := Bug{Edits: []Edit{define, use}}
	checker, err := tree.NewTypeChecker([]Bug{both})
	testkit.Must(t, err)
	if err := checker.Check(both); err != nil {
		t.Errorf("with both edits: %v", err)
	}
	if err := checker.Check(Bug{Edits: []Edit{use}}); err == nil || !strings.Contains(err.Error(), "Added") {
		t.Errorf("without the definition: error %v", err)
	}
}

// TestRunTest runs a test of this package, without and with a bug that it must find.
func TestRunTest(t *testing.T) {
	if testing.Short() {
		t.Skip("it compiles this package several times")
	}
	const pkg = "test/internal/planted"
	run := func(pkg, pattern string, edits ...Edit) (string, error) {
		return repository(t).RunTest(t.Context(), t.TempDir(), pkg, pattern, edits)
	}
	if failure, err := run(pkg, "^TestEditMustMatchOnce$"); failure != "" || err != nil {
		t.Errorf("without a bug: %q, %v", failure, err)
	}
	ambiguous := Edit{pkg + "/planted.go", "\tcase at != strings.LastIndex(text, old):\n", "\tcase false:\n"}
	if failure, err := run(pkg, "^TestEditMustMatchOnce$", ambiguous); !strings.Contains(failure, "TestEditMustMatchOnce") || err != nil {
		t.Errorf("with a bug: %q, %v", failure, err)
	}
	if failure, err := run(pkg, "^TestThatDoesNotExist$"); err == nil {
		t.Errorf("no such test: %q, %v", failure, err)
	}
	if failure, err := run("test/missing", "."); err == nil {
		t.Errorf("no such package: %q, %v", failure, err)
	}
}

// TestViolation checks that a bug counts as found only if the drill reports everything that it should.
func TestViolation(t *testing.T) {
	result := func(code int, verdict report.Verdict, violations ...history.Violation) DrillResult {
		return DrillResult{ExitCode: code, Report: &report.Report{Verdict: verdict, Violations: violations}}
	}
	ops := []history.Op{{ID: 1}}
	lost, lostWithoutOps := history.Violation{Promise: "no lost write", Ops: ops}, history.Violation{Promise: "no lost write"}
	for _, c := range []struct {
		name, wantErr string
		result        DrillResult
		noOperations  bool
	}{
		{"found", "", result(1, report.Violated, lost), false},
		{"found among others", "", result(1, report.Violated, history.Violation{Promise: "watch"}, lost), false},
		{"a later violation names operations", "", result(1, report.Violated, lostWithoutOps, lost), false},
		{"nothing found", `"passed"`, result(0, report.Passed), false},
		{"a threshold missed", `"missed"`, result(1, report.Missed), false},
		{"another guarantee", `["watch"]`, result(1, report.Violated, history.Violation{Promise: "watch", Ops: ops}), false},
		{"no operation", "no operation", result(1, report.Violated, lostWithoutOps), false},
		{"no operation required", "", result(1, report.Violated, lostWithoutOps), true},
		{"exit code", "exit code is 0", result(0, report.Violated, lost), false},
	} {
		_, err := Bug{Violates: []string{"no lost write"}, NoOperations: c.noOperations}.Violation(c.result)
		if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%s: error %v, want %q", c.name, err, c.wantErr)
		}
	}
}
