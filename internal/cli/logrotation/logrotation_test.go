package logrotation

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for _, c := range []struct {
		text, unknown, err string
		want               Limits
	}{
		{text: ""},
		{text: `{"maxsize": 5, "MaxAge": 6, "maxbackups": 7, "localtime": true, "compress": true}`, want: Limits{5, 6, 7, true, true}},
		{text: `{"max_size": 5, "filename": "x"}`, unknown: "filename max_size"},
		{text: `{maxsize: 5}`, err: "expected a JSON object"},
		{text: `[5]`, err: "expected a JSON object"},
		{text: `{"maxsize": "5"}`, err: "must be integers"},
		{text: `{"maxsize": -1}`, err: "must be between"},
		{text: `{"maxage": 200000}`, err: "must be between"},
	} {
		got, unknown, err := Parse(c.text)
		if got != c.want || strings.Join(unknown, " ") != c.unknown || (err == nil) != (c.err == "") ||
			err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: got %+v, %q, %v", c.text, got, unknown, err)
		}
	}
}

func TestAppliesOnlyToRegularFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("file", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("file", "link"); err != nil {
		t.Fatal(err)
	}
	for output, want := range map[string]bool{"file": true, "new": true, "link": false, ".": false, "stderr": false, "default": false} {
		if got := Applies(output); got != want {
			t.Errorf("%s: got %t", output, got)
		}
	}
}

func TestOpenReportsAnUnusablePath(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(filepath.Join(file, "log"), Limits{}); err == nil {
		t.Error("opened a path below a file")
	}
}
