package main

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// A command that is there must not be called missing, and each that is missing says so wherever it is called.
func TestNotYet(t *testing.T) {
	for _, m := range program.NotYet {
		words := strings.Fields(m.Command)
		if cmd, rest, err := newApp(nil, nil, nil, nil).newRoot().Find(words); err == nil && len(rest) == 0 {
			t.Errorf("%s is there: take %q out of the table", cmd.CommandPath(), m.Command)
		}
		for _, more := range []string{"", "x --flag y", "--flag"} {
			var stdout, stderr strings.Builder
			code := newApp(strings.NewReader(""), &stdout, &stderr, nil).run(append(words, strings.Fields(more)...))
			want := "Error: `quorumctl " + m.Command + "` is not supported\nHint: " + m.Instead + "\n"
			if code != exit.Failure || stderr.String() != want || stdout.Len() > 0 {
				t.Errorf("%s %s: exit code %d, %q, want %q", m.Command, more, code, &stderr, want)
			}
		}
	}
}
