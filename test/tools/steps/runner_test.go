package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

const root = "../../../"

func TestEveryFailureIsReported(t *testing.T) {
	prerequisites["impossible"] = prerequisite{usable: "false"}
	defer delete(prerequisites, "impossible")
	good := suite{name: "a", script: "true"}
	bad := func(name string, background bool, wants string) suite {
		return suite{name: name, background: background, wants: wants,
			script: `echo "--- FAIL: Test$0"; printf "    --- FAIL: Test$0/%s\n        a_test.go:1: why\n" x y; false; echo not reached`}
	}
	for _, c := range []struct {
		suites  []suite
		passes  bool
		summary string
	}{
		{[]suite{good, {name: "b", background: true}}, true, `passed +a .*passed +b .*\nPASSED: of 2 suites, 0 failed`},
		{[]suite{bad("bad1", false, ""), good, bad("bad2", false, "")}, false, `FAILED +bad1 .*Testbad1.*passed +a .*FAILED +bad2 .*Testbad2.*2 failed`},
		{[]suite{bad("bad", true, ""), good}, false, `FAILED +bad .*Testbad/x\n +a_test.go:1: why\n +exit status 1\npassed +a .*1 failed`},
		{[]suite{{name: "b", wants: "impossible"}}, true, `PARTIAL +b .*some tests did not run: this machine lacks impossible; .*\nPASSED: .* 1 ran in part`},
		{[]suite{bad("bad", false, "impossible")}, false, `FAILED +bad .*NOT PASSED`},
	} {
		out, err := os.Create(filepath.Join(t.TempDir(), "out"))
		testkit.Must(t, err)
		passed := runAll(t.Context(), out, c.suites, true).passes(true)
		testkit.Must(t, out.Close())
		if text := read(t, out.Name()); passed != c.passes || !regexp.MustCompile(`(?s)Summary.*`+c.summary).MatchString(text) {
			t.Errorf("want %s, but passed is %t, with this output:\n%s", c.summary, passed, text)
		}
	}
}

func TestSuiteOverItsBudgetIsReported(t *testing.T) {
	for took, want := range map[time.Duration]string{2 * time.Minute: "", 3 * time.Minute: "over its budget of 2 minutes"} {
		got := notes(suite{minutes: 2}, record{Outcome: suitePassed, Took: took}, checkout{}, []string{""})
		if strings.Join(got, "; ") != want {
			t.Errorf("after %v, the notes are %q, want %q", took, got, want)
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	testkit.Must(t, err)
	return string(text)
}

// words returns the first group of each match of a pattern in a text.
func words(pattern, text string) (found []string) {
	for _, match := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}
