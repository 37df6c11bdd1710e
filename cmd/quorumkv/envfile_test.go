package main

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// The shell was set up for production, and the directory's name would clear the screen.
func TestEnvFileReplacesEveryConnectionSetting(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "it's \x1b[2J")
	if seen := strings.Join(launch(t, dir, newPort(t)).seen, "\n"); strings.Contains(seen, "\x1b") {
		t.Errorf("the launcher has printed a control character: %q", seen)
	}
	shell := exec.Command("/bin/sh", "-c", `. "$0" && export -p`, filepath.Join(dir, envFile))
	set := func(name string) {
		shell.Env = append(shell.Env, "QUORUMCTL_"+name+"=production", "ETCDCTL_"+name+"=production")
	}
	set("DRILLS_TOKEN")
	new(program.Run).NewRoot().PersistentFlags().VisitAll(func(f *pflag.Flag) {
		if !slices.Contains([]string{"write-out", "hex", "debug"}, f.Name) {
			set(strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_")))
		}
	})
	if out, err := shell.Output(); err != nil || strings.Contains(string(out), "production") || !strings.Contains(string(out), "ETCDCTL_ENDPOINTS") {
		t.Errorf("%v:\n%s", err, out)
	}
}
