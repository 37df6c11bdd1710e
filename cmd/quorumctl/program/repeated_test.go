package program

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestRepeatedPrefixIsRefused(t *testing.T) {
	for line, wantRun := range map[string]bool{"--prefix a --prefix b": false, "--prefix a --prefix a": true, "--user a --user b": true} {
		run := New(nil, io.Discard, io.Discard, nil, "")
		root, ran := run.NewRoot(), false
		root.Flags().String("prefix", "", "")
		root.Run = func(*cobra.Command, []string) { ran = true }
		if code := run.Execute(root, strings.Fields(line)); ran != wantRun || (code == 0) != wantRun {
			t.Errorf("%s: exit code %d, ran: %t", line, code, ran)
		}
	}
}
