package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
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

// The program's name decides the layout of a new directory only. The image for kubeadm has always used the name etcd.
func TestNameDecidesANewDirectory(t *testing.T) {
	for _, c := range []struct{ first, second, identity, absent string }{
		{"etcd", "quorumkv", "default.etcd/member/quorumkv/identity", "default.quorumkv"},
		{"quorumkv", "etcd", "default.quorumkv/identity", "default.etcd"},
	} {
		t.Run(c.first, func(t *testing.T) {
			dir := t.TempDir()
			socket := filepath.Join(dir, "c")
			for _, name := range []string{c.first, c.second} {
				cmd := startedAs(t, dir, name, "--unsafe-no-fsync", "--listen-client-urls=unix://"+socket,
					"--advertise-client-urls=unix://"+socket, "--listen-peer-urls=unix://"+filepath.Join(dir, "p"))
				cmd.Stderr = t.Output()
				if err := cmd.Start(); err != nil {
					t.Fatal(err)
				}
				ended := make(chan error, 1)
				go func() { ended <- cmd.Wait() }()
				awaitHealth(t, socket, ended)
				if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
					t.Fatal(err)
				}
				if err := <-ended; err != nil {
					t.Fatal(err)
				}
				for path, want := range map[string]bool{c.identity: true, c.absent: false, filepath.Dir(c.identity) + "/ballast": false} {
					if _, err := os.Stat(filepath.Join(dir, path)); (err == nil) != want {
						t.Errorf("after a start as %s, %s exists: %t", name, path, err == nil)
					}
				}
			}
		})
	}
}
