package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// killMember kills a member as the OOM killer would.
func (p *process) killMember(name string) {
	p.t.Helper()
	pid, err := strconv.Atoi(p.rows()[name][0])
	testkit.Must(p.t, err)
	testkit.Must(p.t, syscall.Kill(pid, syscall.SIGKILL))
}

func launch(t *testing.T, dir string, flags ...string) *process {
	t.Helper()
	p := startProcess(t, nil, append([]string{"cluster", "--data-dir", dir}, flags...)...)
	p.await("Ctrl-C stops all members")
	return p
}

func newPort(t *testing.T) string { return "--port=" + strconv.Itoa(freePort(t, 3)) }

// expectCommand runs `quorumkv cluster` with some words on a directory.
func expectCommand(t *testing.T, dir, words string, wantStatus int, want string) {
	t.Helper()
	var out bytes.Buffer
	status := run(strings.Fields("cluster "+words+" --data-dir "+dir), &out, &out)
	if status != wantStatus || !strings.Contains(out.String(), want) {
		t.Fatalf("cluster %s: exit status %d, want %d and %q:\n%s", words, status, wantStatus, want, out.String())
	}
}

// The path is too long for a socket address.
func TestPlaygroundCommands(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("long", 40))
	expectCommand(t, dir, "heal", 1, "there is no local cluster in "+dir)
	p := launch(t, dir, newPort(t))
	for _, step := range []struct {
		words  string
		status int
		want   string
	}{
		{"", 1, "is already running"},
		{"kill", 2, "needs a member's name"},
		{"heal n1", 2, "takes no name"},
		{"kill n1 n7", 1, `the cluster has no member "n7"`},
		{"start n1", 0, "n1 is already running.\nAll 3 members serve requests, and n2 is the leader."},
		{"cut n1 n2 n3", 1, "needs a member on the other side"},
		{"pause n1", 0, "Paused n1.\nn2 and n3 serve requests"},
		{"heal", 0, "Resumed n1.\nAll 3 members serve"},
		{"kill leader n1", 0, "Killed n1.\nKilled n2.\nQuorum is lost: 1 of 3 members responds"},
		{"kill leader", 1, "no leader"},
		{"pause n1", 1, "cluster start n1 --data-dir " + dir},
		{"kill n3", 0, "cluster start n1 n2 n3 --data-dir " + dir},
		{"start n1 n2 n3", 0, "All 3 members serve"},
		{"pause n3", 0, "cluster heal --data-dir " + dir},
	} {
		expectCommand(t, dir, step.words, step.status, step.want)
	}
	p.signal(syscall.SIGINT)
	p.await("stopping")
	p.endInOrder("n1", "n3", "n2")
	expectCommand(t, dir, "heal", 1, "is not running")
}

// A killed launcher leaves its socket and a paused member. The next launcher gets the ports, the socket and the same token.
func TestPlaygroundAfterKilledLauncher(t *testing.T) {
	dir := t.TempDir()
	p := launch(t, dir, newPort(t))
	token := drillToken(dir)
	if strings.Contains(strings.Join(p.seen, "\n"), token) {
		t.Error("the token is printed without --enable-drills")
	}
	if info, err := os.Stat(filepath.Join(dir, envFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file with the token: %v, %v", info, err)
	}
	expectCommand(t, dir, "pause n1", 0, "Paused n1.")
	p.signal(syscall.SIGKILL)
	p.end()
	expectCommand(t, dir, "kill n1", 1, "is not running")
	launch(t, dir)
	expectCommand(t, dir, "kill n1", 0, "Killed n1.")
	if config, err := os.ReadFile(filepath.Join(dir, "n1.yaml")); err != nil || !strings.Contains(string(config), token) {
		t.Errorf("the members have another token after a restart (%v):\n%s", err, config)
	}
}

// The launcher's earlier advice was to restart a member in another terminal.
func TestMemberRestartedByHandCounts(t *testing.T) {
	dir := t.TempDir()
	p := launch(t, dir, newPort(t))
	p.killMember("n1")
	p.await("2 of 3 members are running; quorum is intact")
	self, err := os.Executable()
	testkit.Must(t, err)
	byHand := exec.CommandContext(t.Context(), self, "--config-file", filepath.Join(dir, "n1.yaml"))
	byHand.Env = append(os.Environ(), asProcess+"=node")
	testkit.Must(t, byHand.Start())
	t.Cleanup(func() { _ = byHand.Wait() }) // killed with the test's context
	testkit.Eventually(t, "n1 responds", func() bool {
		var out bytes.Buffer
		run([]string{"cluster", "heal", "--data-dir", dir}, &out, &out)
		return strings.Contains(out.String(), "All 3 members serve")
	})
	expectCommand(t, dir, "kill n1", 1, "n1 runs outside the launcher")
	p.killMember("n3")
	p.await("2 of 3 members are running; quorum is intact")
	p.killMember("n2")
	p.await("1 of 3 members are running; quorum is lost")
	expectCommand(t, dir, "start n2", 0, "n1 and n2 serve requests")
}
