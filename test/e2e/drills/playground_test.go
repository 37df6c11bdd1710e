package drills

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// A playground is a directory with `quorumkv cluster` in one terminal of 80 by 24, and a shell in a second one.
type playground struct {
	t        *testing.T
	dir      string
	setup    string // the lines that the shell has run
	launcher *cluster.Command
}

func newPlayground(t *testing.T) *playground {
	path := filepath.Dir(cluster.QuorumKV(t).Path) + ":" + filepath.Dir(cluster.Quorumctl(t))
	dir := t.TempDir()
	return &playground{t: t, dir: dir, setup: fmt.Sprintf("cd '%s'; PATH='%s':$PATH\n", dir, path)}
}

// launch replaces the running launcher, and returns the first screen.
func (p *playground) launch(command string) []string {
	if p.launcher != nil {
		p.launcher.End(unix.SIGINT)
	}
	launcher := cluster.OnTerminal(p.t, 80, 24, "sh", []string{"-ec", p.setup + "exec " + command})
	p.t.Cleanup(func() { launcher.End(unix.SIGINT) })
	launcher.AwaitLine("Ctrl-C stops", limit)
	p.launcher = launcher
	return launcher.Lines()
}

// enter types a line into the shell.
func (p *playground) enter(line string) (output string, code int) {
	r := cluster.Run(p.t, "sh", []string{"-ec", p.setup + line}, limit)
	if strings.HasPrefix(line, ". ") {
		p.setup += line + "\n"
	}
	return r.Stdout + r.Stderr, r.Code
}

func (p *playground) expect(line string, wantCode int, want string) string {
	p.t.Helper()
	output, code := p.enter(line)
	if code != wantCode || !strings.Contains(output, want) {
		p.t.Fatalf("%s: exit code %d, want %d and %q:\n%s", line, code, wantCode, want, output)
	}
	return output
}

// hint finds a command in backquotes, or at the end of a line after a colon.
var hint = regexp.MustCompile("(?m)`((?:quorum(?:kv|ctl)|\\.) [^`]+)`|: (quorum(?:kv|ctl) .+)$")

// follow runs the hint in an output that begins with the given words.
func (p *playground) follow(output, words string, wantCode int, want string) string {
	p.t.Helper()
	for _, match := range hint.FindAllStringSubmatch(strings.ReplaceAll(output, "\r", ""), -1) {
		if command := match[1] + match[2]; strings.HasPrefix(command, words) {
			return p.expect(command, wantCode, want)
		}
	}
	p.t.Fatalf("no hint begins with %q:\n%s", words, output)
	return ""
}

// drillRan accepts a drill that was only too slow.
func (p *playground) drillRan(line string) (output string, r *report.Report) {
	p.t.Helper()
	output, _ = p.enter(line)
	if r = readReport(p.t, filepath.Join(p.dir, submatch(p.t, `(?m)^data +(\S+)/report.json$`, output))); !Acceptable(r) {
		p.t.Fatalf("%s:\n%s", line, output)
	}
	return output, r
}

// A newcomer types the commands of the first screen, breaks the cluster in each way, and follows every hint.
func TestPlaygroundHints(t *testing.T) {
	t.Parallel()
	p, port := newPlayground(t), cluster.ReserveLocalPorts(t, 5)
	screen := p.launch(fmt.Sprint("quorumkv cluster --nodes 5 --port ", port))
	if len(screen)+2 > 24 || slices.ContainsFunc(screen, func(line string) bool { return len(strings.TrimSpace(line)) >= 80 }) {
		t.Errorf("with the command and the cursor, the screen does not fit 80 by 24:\n%s", strings.Join(screen, "\n"))
	}
	p.follow(p.expect(fmt.Sprint("quorumctl drill failover --endpoints 127.0.0.1:", port), 2, "requires a drill token"), ". ", 0, "")

	p.follow(p.expect(fmt.Sprint("quorumctl endpoint health 127.0.0.1:", port), 128, "no arguments"), "quorumctl endpoint health", 0, "is healthy")

	var killed string
	for _, line := range screen {
		switch command, isCommand := strings.CutPrefix(strings.TrimRight(line, "\r"), "  "); {
		case !isCommand:
		case strings.Contains(command, " drill "):
			p.drillRan(command + " --duration 1s")
		case strings.Contains(command, " kill "):
			killed = p.expect(command, 0, "serve requests")
		default:
			p.expect(command, 0, "")
		}
	}
	p.follow(p.expect("quorumctl status", 0, "is unreachable. Requests are being served."), "quorumctl doctor", 3, "member-down")
	p.follow(killed, "quorumkv cluster start", 0, "All 5 members serve")

	p.expect("quorumkv cluster cut n1 n2", 0, "n3, n4 and n5 serve requests")
	testkit.Eventually(t, "n1 has no leader", func() bool {
		output, code := p.enter(fmt.Sprint("ETCDCTL_ENDPOINTS=127.0.0.1:", port, " quorumctl --command-timeout 1s put k v"))
		return code == 1 && strings.Contains(output, "has no leader")
	})
	testkit.Eventually(t, "top finds the majority, although n1 reaches no quorum", func() bool {
		output, _ := p.enter(fmt.Sprint("ETCDCTL_ENDPOINTS=127.0.0.1:", port, " quorumctl top"))
		return strings.Contains(output, "Requests are being served")
	})
	p.expect("quorumkv cluster kill n1 n3; quorumkv cluster start n1 n3", 0, "\nn3, n4 and n5 serve requests") // the cut outlasts both ends
	p.follow(p.expect("quorumctl doctor", 3, "[drill]"), "quorumkv cluster heal", 0, "All 5 members serve")
	p.follow(p.expect("quorumkv cluster pause leader", 0, "serve requests"), "quorumkv cluster heal", 0, "All 5 members serve")

	lost := p.expect("quorumkv cluster kill n1 n2 n3", 0, "Quorum is lost: 2 of 5 members respond")
	var refused string
	testkit.Eventually(t, "the leader steps down", func() bool {
		refused, _ = p.enter("quorumctl --command-timeout 1s put k v")
		return strings.Contains(refused, "has no leader")
	})
	p.setup += "export QUORUMCTL_COMMAND_TIMEOUT=2s\n"
	p.follow(refused, "quorumctl endpoint status", 1, "IS LEADER") // the exit code is for the three that are down
	p.follow(lost, "quorumkv cluster start", 0, "All 5 members serve")

	p.expect("quorumkv cluster kill n5", 0, "")
	advice := p.expect("quorumctl doctor", 3, "n5 is unreachable")
	testkit.Eventually(t, "n5 has been silent for long enough to be removed", func() bool {
		return strings.Contains(p.follow(advice, "quorumctl member remove", 0, ""), "removed")
	})
}

// The commands suit --inject and --heal, also with mutual TLS and users.
func TestPlaygroundWithTLSAndUsers(t *testing.T) {
	t.Parallel()
	p := newPlayground(t)
	p.launch(fmt.Sprint("quorumkv cluster --tls --data-dir 'my cluster' --port ", cluster.ReserveLocalPorts(t, 3)))
	p.expect(". './my cluster/env'", 0, "")
	p.expect("quorumctl user add root:secret; quorumctl auth enable", 0, "Authentication Enabled")
	p.drillRan(`quorumctl drill split-brain --rounds 1 --duration 1s --clients 2 --max-write-gap 20s ` +
		`--inject 'quorumkv cluster cut $DRILL_TARGETS --data-dir "my cluster"' --heal 'quorumkv cluster heal --data-dir "my cluster"'`)
	p.follow(p.expect("quorumkv cluster kill leader --data-dir 'my cluster'", 0, "is the leader"), "quorumkv cluster start", 0, "All 3 members serve")
}

// The launcher has no password, and must still tell the truth about quorum.
func TestPlaygroundWithPasswords(t *testing.T) {
	t.Parallel()
	p := newPlayground(t)
	p.launch(fmt.Sprint("quorumkv cluster --port ", cluster.ReserveLocalPorts(t, 3)))
	p.expect(". cluster.quorumkv/env", 0, "")
	p.expect("quorumctl user add root:secret; quorumctl auth enable", 0, "Authentication Enabled")
	p.expect("kill -9 "+submatch(t, `(?m)^n3 +(\d+)`, strings.Join(p.launcher.Lines(), "\n")), 0, "")
	p.launcher.AwaitLine("To restart", limit)
	p.follow(strings.Join(p.launcher.Lines(), "\n"), "quorumkv cluster start", 0, "All 3 members serve")
	p.expect("quorumkv cluster cut n1", 1, "cuts need a cluster with --tls")
	p.expect("quorumkv cluster kill leader", 0, "serve requests")
	p.expect("quorumkv cluster pause leader", 0, "Quorum is lost: 1 of 3")
	p.expect("quorumkv cluster heal", 0, "serve requests")
}
