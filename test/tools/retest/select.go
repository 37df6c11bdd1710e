package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// sizedTests returns the tests of the product's module that behave differently with -short.
func sizedTests() ([]selection, error) {
	dirs, err := output("go", "list", "-f", "{{.Dir}}", "./...")
	if err != nil {
		return nil, err
	}
	selected, err := selectTests(strings.Split(strings.TrimSpace(dirs), "\n"), dependsOnShort)
	if err == nil && len(selected) == 0 {
		err = errors.New("found no test that depends on -short")
	}
	return selected, err
}

func dependsOnShort(d declaration) bool {
	return d.uses["testing.Short"] || d.uses["testkit.Size"] || d.uses["testkit.SkipIfShort"]
}

// changedTests returns the tests of all modules whose code differs from the last common ancestor with a commit. That includes changes that
// are not committed.
func changedTests(commit string) ([]selection, error) {
	diff, err := output("git", "diff", "--unified=0", "--no-color", "--no-ext-diff", "--dst-prefix=b/", "--merge-base", commit, "--", "*_test.go")
	if err != nil {
		return nil, err
	}
	untracked, err := output("git", "ls-files", "--others", "--exclude-standard", "--", "*_test.go")
	if err != nil {
		return nil, err
	}
	changed := parseDiff(diff)
	for path := range strings.Lines(untracked) {
		changed[strings.TrimSpace(path)] = []lineRange{{1, math.MaxInt}}
	}
	dirs := map[string]bool{}
	for path := range changed {
		if !strings.Contains(path, "testdata/") {
			dirs[filepath.Dir(path)] = true
		}
	}
	selected, err := selectTests(slices.Sorted(maps.Keys(dirs)), changed.touch)
	if err == nil && len(selected) == 0 {
		fmt.Printf("retest: skipped: no test has changed since %s\n", commit)
	}
	return selected, err
}

type lineRange struct{ first, last int }

// changes has the changed lines of each file, by its path.
type changes map[string][]lineRange

func (c changes) touch(d declaration) bool {
	return slices.ContainsFunc(c[d.file], func(r lineRange) bool { return r.first <= d.last && d.first <= r.last })
}

var hunkHeader = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

// parseDiff reads a diff without context lines. A deletion counts as a change of the line before it.
func parseDiff(diff string) changes {
	c, path := changes{}, ""
	for line := range strings.Lines(diff) {
		if name, found := strings.CutPrefix(line, "+++ "); found {
			path = strings.TrimPrefix(strings.TrimSpace(name), "b/")
		}
		if hunk := hunkHeader.FindStringSubmatch(line); hunk != nil && path != "/dev/null" {
			first, _ := strconv.Atoi(hunk[1]) // the pattern allows only digits
			count, _ := strconv.Atoi(cmp.Or(hunk[2], "1"))
			c[path] = append(c[path], lineRange{first, first + max(count, 1) - 1})
		}
	}
	return c
}

func selectTests(dirs []string, matches func(declaration) bool) (selected []selection, err error) {
	for _, dir := range dirs {
		p, err := parseTests(dir)
		if err != nil {
			return nil, err
		}
		if tests := p.reaching(matches); len(tests) > 0 {
			selected = append(selected, selection{dir, tests})
		}
	}
	return selected, nil
}

func output(program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", program, strings.Join(args, " "), err)
	}
	return string(out), nil
}
