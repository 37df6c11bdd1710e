package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestEveryFailureIsReported(t *testing.T) {
	const fakeMake = `case $0 in bad*) echo "--- FAIL: Test$0"; printf "    --- FAIL: Test$0/%s\n        a_test.go:1: why\n" x y; exit 1;; esac`
	for _, c := range []struct {
		targets, background string
		passes              bool
		summary             string
	}{
		{"a b", "a", true, `ok +make a .*ok +make b .*PASSED: 2 of 2`},
		{"bad1 a bad2", "", false, `FAIL +make bad1 .*Testbad1.*ok +make a .*FAIL +make bad2 .*Testbad2.*FAILED: 2 of 3`},
		{"bad a", "bad", false, `FAIL +make bad .*Testbad/x\n +a_test.go:1: why\nok +make a .*FAILED: 1 of 2`},
	} {
		out, err := os.Create(filepath.Join(t.TempDir(), "out"))
		testkit.Must(t, err)
		passed := runner{out: out, make: []string{"sh", "-c", fakeMake}, background: c.background}.run(strings.Fields(c.targets))
		testkit.Must(t, out.Close())
		if text := read(t, out.Name()); passed != c.passes || !regexp.MustCompile(`(?s)Summary.*`+c.summary).MatchString(text) {
			t.Errorf("%s: passed is %t, with this output:\n%s", c.targets, passed, text)
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	testkit.Must(t, err)
	return string(text)
}
