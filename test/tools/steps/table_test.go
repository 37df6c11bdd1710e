package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestTableIsWellFormed(t *testing.T) {
	taken := []string{"results"}
	for _, s := range table {
		if slices.Contains(taken, s.name) || s.what == "" || s.minutes == 0 || (s.script == "") == (s.parts == nil) {
			t.Errorf("the suite %q needs a unique name, a description, a duration, and either a script or parts", s.name)
		}
		taken = append(taken, s.name)
	}
	for _, s := range expanded(t, "test") {
		if s.needs+s.wants != "" {
			t.Errorf("the suite %s has prerequisites, but make test needs only Go", s.name)
		}
	}
}

func TestBudgetsFitTheReleaseGate(t *testing.T) {
	gate, err := find("release")
	testkit.Must(t, err)
	total := 0
	for _, name := range gate.parts {
		s, err := find(name)
		testkit.Must(t, err)
		total += s.minutes
	}
	if total > gate.minutes {
		t.Errorf("the budgets add up to %d minutes, but the gate has %d", total, gate.minutes)
	}
}

func expanded(t *testing.T, names ...string) []suite {
	t.Helper()
	suites, err := expand(names, nil)
	testkit.Must(t, err)
	return suites
}

// TestEveryTestIsInASuite fails if a new package, or a pattern in -run or -skip, leaves a test without a suite that runs it at full size,
// or if neither the release gate, make bench nor make soak runs that suite.
func TestEveryTestIsInASuite(t *testing.T) {
	reached := expanded(t, "release", "measurements", "soak", "soak-long")
	for _, s := range scripts {
		if !slices.ContainsFunc(reached, func(r suite) bool { return r.name == s.name }) {
			t.Errorf("nothing runs the suite %s; add it to a suite in groups.go", s.name)
		}
	}
	commands, tests := goTests(t), testFuncs(t)
	if len(tests) < 1000 || !slices.ContainsFunc(tests, func(test testFunc) bool { return test.hasTimeLimit }) {
		t.Fatalf("found only %d tests, or none with a time limit", len(tests))
	}
	for _, test := range tests {
		running := slices.DeleteFunc(slices.Clone(commands), func(g goTest) bool { return !g.runs(test) })
		if len(running) == 0 {
			t.Errorf("no suite runs %s in %s at full size; add its package to a suite in table.go", test.name, test.dir)
		} else if test.hasTimeLimit && !slices.ContainsFunc(running, func(g goTest) bool { return g.has("-time-limits") }) {
			t.Errorf("no suite enforces the time limits of %s in %s; add its package to the suite time-limits", test.name, test.dir)
		}
	}
}

// goTest is a "go test" command in the script of a suite.
type goTest struct {
	line, dir string
	packages  []string
	run, skip *regexp.Regexp // skip is nil without that flag
}

func (g goTest) has(flag string) bool { return slices.Contains(strings.Fields(g.line), flag) }

func (g goTest) runs(test testFunc) bool {
	inPackage := slices.ContainsFunc(g.packages, func(pattern string) bool {
		tree, recursive := strings.CutSuffix(pattern, "...")
		dir := path.Join(g.dir, tree)
		return test.dir == dir || recursive && test.module == g.dir && (dir == "." || strings.HasPrefix(test.dir, dir+"/"))
	})
	return inPackage && g.run.MatchString(test.name) && (g.skip == nil || !g.skip.MatchString(test.name))
}

// goTests returns the commands that run whole tests at full size.
func goTests(t *testing.T) (commands []goTest) {
	for _, s := range scripts {
		script := s.script
		if strings.HasSuffix(script, ".sh") && !strings.Contains(script, " ") {
			script = read(t, root+script)
		}
		for _, line := range words(`^\s*(?:go|"\$\{GO:-go\}") (test .*)`, script) {
			value := func(flag string) string { return strings.Join(words(` `+flag+` ['"]?([^'" ]*)`, line), "") }
			run, subtests, _ := strings.Cut(value("-run"), "/")
			g := goTest{line: line, dir: path.Clean(value("-C")), packages: words(` (\.\S*)`, line), run: regexp.MustCompile(run)}
			if g.packages == nil {
				g.packages = []string{"."}
			}
			if skip := value("-skip"); skip != "" {
				g.skip = regexp.MustCompile(skip)
			}
			shrunk := g.has("-short") && g.dir != "." // in the product's module, the suite unit repeats what -short changes
			if !shrunk && (subtests == "" || strings.Contains(subtests, "$CASE")) {
				commands = append(commands, g)
			}
		}
	}
	return commands
}

type testFunc struct {
	module, dir, name string
	hasTimeLimit      bool // or another test in its file has one
}

func testFuncs(t *testing.T) (tests []testFunc) {
	files := os.DirFS(root)
	isModule := func(dir string) bool {
		_, err := fs.Stat(files, path.Join(dir, "go.mod"))
		return err == nil
	}
	testkit.Must(t, fs.WalkDir(files, ".", func(file string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && (entry.Name() == "testdata" || entry.Name() == ".git") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(file, "_test.go") {
			return err
		}
		module, text := path.Dir(file), read(t, root+file)
		for !isModule(module) {
			module = path.Dir(module)
		}
		for _, name := range words(`^func (Test\w+)\(\w+ \*testing\.T\)`, text) {
			tests = append(tests, testFunc{module: module, dir: path.Dir(file), name: name, hasTimeLimit: strings.Contains(text, "/timelimit\"\n")})
		}
		return nil
	}))
	return tests
}
