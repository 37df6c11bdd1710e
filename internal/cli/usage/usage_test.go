package usage

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestTidy(t *testing.T) {
	root := &cobra.Command{Use: "program"}
	put := &cobra.Command{Use: "put [options] <key>", Run: func(*cobra.Command, []string) {}}
	put.Flags().Bool("prev-kv", false, "print what was replaced")
	root.AddCommand(put)
	Tidy(root)
	var out bytes.Buffer
	root.SetOut(&out)
	root.SetArgs([]string{"put", "--help"})
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	for _, repeated := range []string{"[flags]", "[=true|false]"} {
		if strings.Contains(out.String(), repeated) {
			t.Errorf("help has %q:\n%s", repeated, out.String())
		}
	}
	if !strings.Contains(out.String(), "      --prev-kv   print what was replaced\n") {
		t.Errorf("help lacks the flag:\n%s", out.String())
	}
}
