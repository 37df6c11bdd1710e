package main

import (
	"os"
	"os/exec"
	"reflect"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

const example = `package a

var rounds = testkit.Size(1, 10)

func (h harness) run() { for range rounds {} }

func TestThroughHelpers(t *testing.T) { harness{}.run() }

func TestDirect(t *testing.T) {
	if testing.Short() {
		t.Skip()
	}
}

func TestPlain(t *testing.T) {
	t.Log("first")
	t.Log("second")
}

func TestMain(m *testing.M) { _ = rounds }
`

func writeTests(t *testing.T, name, text string) {
	testkit.Must(t, os.MkdirAll("a", 0o700))
	testkit.Must(t, os.WriteFile("a/"+name, []byte(text), 0o600))
}

func TestSizedTests(t *testing.T) {
	t.Chdir(t.TempDir())
	writeTests(t, "a_test.go", example)
	got, err := selectTests([]string{"a"}, dependsOnShort)
	if want := []selection{{"a", []string{"TestDirect", "TestThroughHelpers"}}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestChangedTests(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip(err)
	}
	t.Chdir(t.TempDir())
	writeTests(t, "a_test.go", example)
	if out, err := exec.Command("sh", "-c", "git init -q && git add . && git -c user.name=test -c user.email=test commit -qm test").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	expect := func(change string, tests ...string) {
		t.Helper()
		var want []selection
		if len(tests) > 0 {
			want = []selection{{"a", tests}}
		}
		if got, err := changedTests("HEAD"); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, %v; want %v", change, got, err, want)
		}
	}
	expect("no change")
	writeTests(t, "a_test.go", strings.Replace(example, "\tt.Log(\"second\")\n", "", 1))
	expect("a deleted line", "TestPlain")
	writeTests(t, "a_test.go", strings.Replace(example, "Size(1, 10)", "Size(2, 10)", 1))
	expect("a changed helper", "TestThroughHelpers")
	writeTests(t, "a_test.go", example)
	writeTests(t, "b_test.go", "package a\n\nfunc TestNew(t *testing.T) {}\n")
	expect("an untracked file", "TestNew")
	if _, err := changedTests("unknown"); err == nil {
		t.Error("an unknown commit selects nothing, without an error")
	}
}
