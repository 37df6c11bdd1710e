package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// startedAs returns a command that runs this program in dir. The first word of argv is the name that the program sees.
func startedAs(t *testing.T, dir string, argv ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Args, cmd.Dir, cmd.Env = argv, dir, append(os.Environ(), asProcess+"=command")
	return cmd
}

func TestOutputThatInstallersParse(t *testing.T) {
	for _, c := range []struct{ argv, pattern string }{
		{"/usr/bin/etcd --version", `\Aetcd Version: 3\.7\.\d+\n(?s:.*)\nquorumkv Version: `},
		{"quorumkv /usr/local/bin/etcd --version", `\Aetcd Version: `},
		{"quorumkv --data-dir=/var/lib/etcd --version", `\Aquorumkv Version: `},
		{"quorumkv --version", `\Aquorumkv Version: `},
		{"etcd --help", `(?m)^\s*--unsafe-no-fsync\b`}, // as envtest looks for it
	} {
		out, err := startedAs(t, t.TempDir(), strings.Fields(c.argv)...).Output()
		if err != nil || !regexp.MustCompile(c.pattern).Match(out) {
			t.Errorf("%s: %v, and the output does not match %s:\n%s", c.argv, err, c.pattern, out)
		}
	}
}
