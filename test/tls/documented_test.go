package tls

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/test/cluster"
)

func readDocument(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", name))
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

// TestDocumentedCommands runs the commands of docs/operations.md for curl and for browsers against the documented mTLS setup.
func TestDocumentedCommands(t *testing.T) {
	need(t, "sh", "curl", "openssl")
	a := newAuthority(t)
	alice := a.client("alice")
	c := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: alice.config(), Flags: a.member("n1").flags()})
	doc := strings.ReplaceAll(readDocument(t, "docs/operations.md"), "\\\n", "")
	run := func(pattern, suffix string) {
		t.Helper()
		command := regexp.MustCompile(pattern).FindString(doc)
		command = regexp.MustCompile(`://[^/ ]+`).ReplaceAllString(command, strings.TrimPrefix(c.Nodes[0].ClientURL(), "https"))
		if command == "" {
			t.Fatalf("no command matches %s", pattern)
		}
		sh := exec.CommandContext(t.Context(), "sh", "-c", command+suffix)
		sh.Dir = a.dir
		sh.Env = []string{"PATH=" + os.Getenv("PATH"), "ETCDCTL_CACERT=" + alice.ca(), "ETCDCTL_CERT=" + alice.cert(), "ETCDCTL_KEY=" + alice.key()}
		if out, err := sh.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
	run(`(?m)^curl .*://.*/readyz.*`, " --fail")
	run(`(?m)^openssl pkcs12 .*`, " -passout pass:secret")
	run(`(?m)^curl .*://.*/v3/maintenance/alarm.*`, " --fail")
}

// TestKeysAreIgnored: git does not offer the keys that the documented commands write into a checkout.
func TestKeysAreIgnored(t *testing.T) {
	need(t, "git")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".gitignore"), []byte(readDocument(t, ".gitignore")), 0o600); err != nil {
		t.Fatal(err)
	}
	commands := [][]string{{"init"}, {"check-ignore", "tls/ca.key"}}
	for _, m := range regexp.MustCompile(`cluster --tls --data-dir ([\w.]+)`).FindAllStringSubmatch(readDocument(t, "README.md"), -1) {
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
