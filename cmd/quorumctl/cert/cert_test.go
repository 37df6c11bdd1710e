package cert

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/script"
)

// TestScripts runs the command lines in testdata, each file in an empty folder, and compares what they print. `go test -run
// TestScripts -rewrite` writes what is printed now into the files.
//
//	run        executes the command line
//	on DATE    sets the clock to noon of that day; a script begins on 1 March 2030
//	files      lists all files with their modes
//	do         the lines change files: copy FROM TO, remove FILE, write FILE TEXT
//
// Names of authorities and numbers of certificates are random: they stand there as CA-1, CA-2 and NUMBER.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		path, err := filepath.Abs(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Chdir(t.TempDir())
		now := time.Date(2030, 3, 1, 12, 0, 0, 0, time.UTC)
		names := authorities{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "run":
				return names.hide(execute(t, d.Input, now))
			case "on":
				day, err := time.Parse(time.DateOnly, d.CmdArgs[0].Key)
				if err != nil {
					t.Fatal(err)
				}
				now = day.Add(12 * time.Hour)
				return ""
			case "files":
				return listFiles(t)
			case "do":
				for line := range strings.Lines(d.Input) {
					change(t, strings.TrimSuffix(line, "\n"))
				}
				return ""
			}
			t.Fatalf("%s: no command %s", d.Pos, d.Cmd)
			return ""
		})
	})
}

func execute(t *testing.T, line string, now time.Time) string {
	words, err := script.Words(line)
	if err != nil {
		t.Fatal(err)
	}
	var stdout, stderr bytes.Buffer
	run := program.New(strings.NewReader(""), &stdout, &stderr, nil, "test")
	root := run.NewRoot()
	root.AddCommand(newCert(run, func() time.Time { return now }))
	code := run.Execute(root, words)
	var marked strings.Builder
	for line := range strings.Lines(stderr.String()) {
		marked.WriteString("2> " + line)
	}
	return fmt.Sprintf("%s%sexit code %d\n", &stdout, &marked, code)
}

// authorities are the names that a script has seen, in their order.
type authorities map[string]string

var (
	authorityName = regexp.MustCompile(`QuorumKV CA [0-9a-f]{6}`)
	number        = regexp.MustCompile(`\b[0-9a-f]{30,40}\b`)
)

func (a authorities) hide(text string) string {
	text = authorityName.ReplaceAllStringFunc(text, func(name string) string {
		if a[name] == "" {
			a[name] = fmt.Sprintf("CA-%d", len(a)+1)
		}
		return a[name]
	})
	return number.ReplaceAllString(text, "NUMBER")
}

func listFiles(t *testing.T) string {
	var text strings.Builder
	err := filepath.WalkDir(".", func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			fmt.Fprintf(&text, "%v %s\n", info.Mode(), path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return number.ReplaceAllString(text.String(), "NUMBER")
}

func change(t *testing.T, line string) {
	words := strings.SplitN(line, " ", 3)
	var err error
	switch words[0] {
	case "copy":
		var data []byte
		if data, err = os.ReadFile(words[1]); err == nil {
			err = os.WriteFile(words[2], data, 0o600)
		}
	case "remove":
		err = os.Remove(words[1])
	case "write":
		err = os.WriteFile(words[1], []byte(words[2]+"\n"), 0o600)
	default:
		t.Fatalf("cannot %s", words[0])
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestShowNeedsEvidence(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, step := range [][2]string{
		{"cert show .", "no files to check"},
		{"cert init --dir a", "exit code 0"},
		{"cert init --dir b", "exit code 0"},
		{"cert show a/ca.crt a/ca.crl", "exit code 0"},
		{"cert show a/ca.crt b/ca.crl", "not issued by any CA in the given files\nexit code 1"},
	} {
		if output := execute(t, step[0], time.Now()); !strings.Contains(output, step[1]) {
			t.Errorf("%s: want %q in:\n%s", step[0], step[1], output)
		}
	}
}
