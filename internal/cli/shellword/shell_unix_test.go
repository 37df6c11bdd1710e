//go:build unix

package shellword

import (
	"os/exec"
	"strings"
	"testing"
)

func TestQuotedWordSurvivesTerminalAndShell(t *testing.T) {
	for _, word := range []string{"a\x1b[2J'b", "\r\t", "\u009b$(false)", "two\nlines\n", "\xff\x7f"} {
		quoted := Quote(word)
		got, err := exec.Command("sh", "-c", "printf %s "+quoted).Output()
		if err != nil || string(got) != word || strings.ContainsAny(quoted, "\x1b\r\u009b\x7f") {
			t.Errorf("%q became %q, and the shell read %q: %v", word, quoted, got, err)
		}
	}
}
