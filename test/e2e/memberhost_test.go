package e2e

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// systemctlScript passes its arguments to the test through one named pipe, and waits for the result on another.
const systemctlScript = `#!/bin/sh
{ echo "$*" >"$0.calls" && read -r result; } <"$0.results"
`

// memberHost stands for a member's machine, on which a test types the manual's commands. The test takes the place of systemd.
type memberHost struct {
	*cluster.Node
	t         *testing.T
	bin       string // in place of /usr/local/bin
	download  string // the shell's working directory, with the current programs
	endpoints []string
	calls     chan string // the arguments of a systemctl that is waiting
	results   *os.File
}

func currentPrograms(t *testing.T) cluster.Release {
	return cluster.Release{Server: cluster.QuorumKV(t), Quorumctl: cluster.Quorumctl(t)}
}

// startHosts installs a release on a host for each member, and starts the cluster. Each shell knows only the local endpoint.
func startHosts(t *testing.T, c *cluster.Cluster, installed cluster.Release) (hosts []*memberHost) {
	download := linkPrograms(t, currentPrograms(t))
	for _, n := range c.Nodes {
		h := &memberHost{Node: n, t: t, bin: linkPrograms(t, installed), download: download, endpoints: []string{n.ClientURL()}}
		h.installSystemctl()
		n.Use(cluster.Program{Name: "quorumkv", Path: filepath.Join(h.bin, "quorumkv")})
		hosts = append(hosts, h)
	}
	c.StartAll()
	return hosts
}

// linkPrograms returns a new directory with links to both programs. install replaces a link, and not its target.
func linkPrograms(t *testing.T, r cluster.Release) string {
	dir := t.TempDir()
	testkit.Must(t, os.Symlink(r.Server.Path, filepath.Join(dir, "quorumkv")))
	testkit.Must(t, os.Symlink(r.Quorumctl, filepath.Join(dir, "quorumctl")))
	return dir
}

func (h *memberHost) installSystemctl() {
	path := filepath.Join(h.bin, "systemctl")
	testkit.Must(h.t, os.WriteFile(path, []byte(systemctlScript), 0o755))
	pipe := func(suffix string) *os.File {
		testkit.Must(h.t, unix.Mkfifo(path+suffix, 0o600))
		f, err := os.OpenFile(path+suffix, os.O_RDWR, 0) // holding both ends keeps the pipe open between calls
		testkit.Must(h.t, err)
		h.t.Cleanup(func() { f.Close() })
		return f
	}
	h.calls, h.results = make(chan string, 1), pipe(".results")
	lines := bufio.NewScanner(pipe(".calls"))
	go func() {
		for lines.Scan() {
			h.calls <- lines.Text()
		}
	}()
}

// callsSystemctl reports whether a systemctl is waiting for serveSystemctl.
func (h *memberHost) callsSystemctl() bool { return len(h.calls) > 0 }

// serveSystemctl executes the waiting call, if there is one. As with Type=notify, a start returns when the member is ready.
func (h *memberHost) serveSystemctl() {
	h.t.Helper()
	if !h.callsSystemctl() {
		return
	}
	switch call := <-h.calls; call {
	case "stop quorumkv":
		if h.Running() {
			h.Stop()
		}
	case "start quorumkv":
		h.Restart()
	case "restart quorumkv":
		h.Stop()
		h.Restart()
	default:
		h.t.Fatalf("the test cannot stand in for systemctl %s", call)
	}
	_, err := fmt.Fprintln(h.results, "done")
	testkit.Must(h.t, err)
}

// startShell runs commands in the background, with the member's name as NAME.
func (h *memberHost) startShell(commands string) *cluster.Command {
	shell := cluster.Background(h.t, "env", []string{
		"-C", h.download, "PATH=" + h.bin + ":/usr/bin:/bin", "ETCDCTL_ENDPOINTS=" + strings.Join(h.endpoints, ","),
		"sh", "-ec", strings.NewReplacer("/usr/local/bin", h.bin, "NAME", h.Name).Replace(commands),
	})
	h.t.Cleanup(func() {
		if shell.Running() {
			h.t.Logf("the shell of %s has not ended:\n%s", h.Name, strings.Join(shell.Lines(), "\n"))
			killShell(shell)
		}
	})
	return shell
}

// killShell kills the process group of a shell.
func killShell(shell *cluster.Command) {
	unix.Kill(-shell.PID(), unix.SIGKILL) // an error means that it has ended
	shell.AwaitExit(testkit.Timeout)
}

// run runs commands to their end, and serves their calls of systemctl.
func (h *memberHost) run(commands string) (code int, output string) {
	h.t.Helper()
	shell := h.startShell(commands)
	for shell.Running() {
		testkit.Eventually(h.t, "the commands end or call systemctl", func() bool { return !shell.Running() || h.callsSystemctl() })
		h.serveSystemctl()
	}
	return shell.AwaitExit(testkit.Timeout)
}

// typeCommands is run for commands that must succeed.
func (h *memberHost) typeCommands(commands string) string {
	h.t.Helper()
	code, output := h.run(commands)
	if code != 0 {
		h.t.Fatalf("%s: exit code %d of\n%s\n%s", h.Name, code, commands, output)
	}
	return output
}

func (h *memberHost) wantRestarts(want int64) {
	h.t.Helper()
	if got := h.Generation() / 2; got != want || !h.Running() { // each start and each exit is a generation
		h.t.Errorf("%s has stopped %d times (running: %v), want %d restarts", h.Name, got, h.Running(), want)
	}
}
