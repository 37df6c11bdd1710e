package tls

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func readDocument(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func need(t *testing.T, programs ...string) {
	t.Helper()
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			t.Skip(err)
		}
	}
}

// TestDocumentedCommands runs the manual's commands for curl and for browsers against the documented mTLS setup.
func TestDocumentedCommands(t *testing.T) {
	need(t, "sh", "curl", "openssl")
	a := newAuthority(t)
	alice := a.client("alice")
	c := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: alice.config(), Flags: a.member("n1").flags()})
	run := func(page, pattern, suffix string) {
		t.Helper()
		doc := strings.ReplaceAll(readDocument(t, page), "\\\n", "")
		command := regexp.MustCompile(pattern).FindString(doc)
		command = regexp.MustCompile(`://[^/ ]+`).ReplaceAllString(command, strings.TrimPrefix(c.Nodes[0].ClientURL(), "https"))
		if command == "" {
			t.Fatalf("%s: no command matches %s", page, pattern)
		}
		sh := exec.CommandContext(t.Context(), "sh", "-c", command+suffix)
		sh.Dir = a.dir
		sh.Env = []string{"PATH=" + os.Getenv("PATH"), "ETCDCTL_CACERT=" + alice.ca(), "ETCDCTL_CERT=" + alice.cert(), "ETCDCTL_KEY=" + alice.key()}
		if out, err := sh.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
	run("docs/monitoring.md", `(?m)^ *curl .*://.*/readyz.*`, " --fail")
	run("docs/tls.md", `(?m)^ *openssl pkcs12 .*`, " -passout pass:secret")
	run("docs/troubleshooting.md", `(?m)^ *curl .*://.*/v3/maintenance/alarm.*`, " --fail")
}

// TestDocumentedCertificateUsers follows docs/authentication.md on an mTLS cluster, from the administrator's certificate to enabled RBAC.
func TestDocumentedCertificateUsers(t *testing.T) {
	need(t, "sh")
	a := newAuthority(t)
	c := cluster.Start(t, cluster.Config{
		Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: a.client("harness").config(), Flags: a.member("n1").flags(),
	})
	checkout := filepath.Dir(a.dir)
	if err := os.Mkdir(filepath.Join(checkout, "bin"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(cluster.Quorumctl(t), filepath.Join(checkout, "bin", "quorumctl")); err != nil {
		t.Fatal(err)
	}
	commandsOf := func(heading string) string {
		commands := strings.Join(testkit.ShellBlocks(t, "../../../docs/authentication.md", heading), "")
		return regexp.MustCompile(`https://\S+`).ReplaceAllString(commands, c.Nodes[0].ClientURL())
	}
	adminShell := commandsOf("Set up the administrator certificate")
	run := func(commands string) (string, error) {
		sh := exec.CommandContext(t.Context(), "sh", "-ec", adminShell+commands)
		sh.Dir, sh.Env = checkout, []string{"PATH=/usr/bin:/bin"}
		out, err := sh.CombinedOutput()
		return string(out), err
	}
	if out, err := run(commandsOf("Enable authentication") + commandsOf("Certificate users")); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, try := range []struct {
		certificate, command string
		permitted            bool
	}{
		{"client-root", "snapshot save backup.db", true},
		{"client-alice", "get billing/greeting", true},
		{"client-shop", "put shop/greeting hello", true},
		{"client-billing", "put shop/greeting hello", false},
		{"n1", "endpoint status", true},
		{"n1", "user list", false},
	} {
		out, err := run(fmt.Sprintf("quorumctl --cert tls/%[1]s.crt --key tls/%[1]s.key %s", try.certificate, try.command))
		if denied := strings.Contains(out, "permission denied"); (err == nil) != try.permitted || denied == try.permitted {
			t.Errorf("%s as %s: %v\n%s", try.command, try.certificate, err, out)
		}
	}
}

// TestKeysAreIgnored: git does not offer the keys that the documented commands write into a checkout.
func TestKeysAreIgnored(t *testing.T) {
	need(t, "git")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".gitignore"), []byte(readDocument(t, ".gitignore")), 0o600); err != nil {
		t.Fatal(err)
	}
	commands := [][]string{{"init"}, {"check-ignore", "tls/ca.key"}}
	for _, name := range regexp.MustCompile(`\btls-\w+`).FindAllString(readDocument(t, "docs/tls.md"), -1) {
		commands = append(commands, []string{"check-ignore", name + "/ca.key"})
	}
	for _, m := range regexp.MustCompile(`cluster --tls --data-dir ([\w.]+)`).FindAllStringSubmatch(readDocument(t, "docs/tutorial.md"), -1) {
		commands = append(commands, []string{"check-ignore", m[1] + "/tls/ca.key"})
	}
	for _, args := range commands {
		git := exec.Command("git", args...)
		git.Dir, git.Env = dir, []string{"HOME=" + dir}
		if out, err := git.CombinedOutput(); err != nil {
			t.Errorf("git %q: %v\n%s", args, err, out)
		}
	}
}
