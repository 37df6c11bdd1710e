package e2e

import (
	"crypto/x509"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
	"github.com/quorumkv/quorumkv/internal/local"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestLocalClusterOverTLS pastes into a shell what `quorumkv cluster --tls` says, and starts it again when a certificate is old.
func TestLocalClusterOverTLS(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	quorumctl, etcdctl := quorumctlPath(t), cluster.Etcdctl(t)
	dir := filepath.Join(t.TempDir(), "it's secure")
	shell := func(lines ...string) cluster.Result {
		return cluster.Run(t, "/bin/sh", []string{"-ec", strings.Join(lines, "\n")}, exitPatience)
	}

	c, exports, commands := startLocalCluster(t, "--tls", "--data-dir", dir, "--port", fmt.Sprint(cluster.ReserveLocalPorts(t, 3)))
	if r := shell(append(exports, commands...)...); r.Code != 0 || !strings.Contains(r.Stdout, "OK\ngreeting\nhello\n") {
		t.Errorf("what was printed: exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
	if r := shell(append(exports, "unset ETCDCTL_CERT ETCDCTL_KEY", quorumctl+" get greeting")...); r.Code == 0 {
		t.Errorf("a client without a certificate was served:\n%s", r.Stdout)
	}
	stopLocalCluster(c)

	tenMonthsAgo := issue.Folder{Dir: filepath.Join(dir, "tls"), Now: time.Now().AddDate(0, -10, 0)}
	old, err := tenMonthsAgo.Member("n2", nil)
	if err != nil {
		t.Fatal(err)
	}
	c, exports, _ = startLocalCluster(t, "--data-dir", dir) // that it speaks TLS is in the folder
	for _, ctl := range []string{quorumctl, etcdctl} {
		if r := shell(append(exports, ctl+" get greeting")...); r.Code != 0 || r.Stdout != "greeting\nhello\n" {
			t.Errorf("%s after the second start: exit code %d\n%s%s", ctl, r.Code, r.Stdout, r.Stderr)
		}
	}
	if renewed := certificateIn(t, old.CertFile); !renewed.NotAfter.After(time.Now().AddDate(0, 11, 0)) {
		t.Errorf("a certificate that ends on %v was not renewed", renewed.NotAfter)
	}
	if r := shell(append(exports, quorumctl+` cert revoke "$ETCDCTL_CERT" --dir "$(dirname "$ETCDCTL_CERT")"`,
		"while "+quorumctl+" --command-timeout 1s get greeting; do :; done")...); r.Code != 0 {
		t.Errorf("a client whose certificate is revoked is still served: exit code %d\n%s", r.Code, r.Stderr)
	}
	stopLocalCluster(c)
}

// startLocalCluster returns what the command tells the user to type: first the settings, then commands that do no harm.
func startLocalCluster(t *testing.T, args ...string) (c *cluster.Command, exports, commands []string) {
	t.Helper()
	c = cluster.Background(t, cluster.QuorumKV(t).Path, append([]string{"cluster"}, args...))
	c.AwaitLine("Ctrl-C stops all members", time.Minute)
	for _, line := range c.Lines() {
		switch typed, indented := strings.CutPrefix(line, "  "); {
		case !indented || strings.HasPrefix(typed, "kill"):
		case strings.HasPrefix(typed, ". "):
			exports = append(exports, typed)
		default:
			commands = append(commands, typed)
		}
	}
	if len(exports) != 1 || len(commands) == 0 {
		t.Fatalf("want the file with the settings and some commands:\n%s", strings.Join(c.Lines(), "\n"))
	}
	return c, exports, commands
}

func stopLocalCluster(c *cluster.Command) {
	c.Signal(unix.SIGINT)
	c.AwaitExit(time.Minute)
}

func portsFree(first, count int) bool {
	var nodes []local.NodeConfig
	for i := range count {
		nodes = append(nodes, local.NodeConfig{ClientPort: first + 10_000*i, PeerPort: first + 10_000*i + 1})
	}
	return local.CheckPorts(nodes) == nil
}

func certificateIn(t *testing.T, file string) *x509.Certificate {
	t.Helper()
	c, err := pemfile.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	return c.Certificates[0]
}
