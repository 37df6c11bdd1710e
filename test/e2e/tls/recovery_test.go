package tls

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// A member with a wrong certificate sees no quorum. It must not replace the cluster until the other members are really down.
func TestRecoveryWithAWrongCertificate(t *testing.T) {
	t.Parallel()
	a, other := newAuthority(t), newAuthority(t)
	c := startSecured(t, a)
	n, dir := c.Nodes[2], t.TempDir()
	quorumctl := func(args ...string) []byte {
		t.Helper()
		r := cluster.Run(t, cluster.Quorumctl(t), args, patience)
		if r.Code != 0 {
			t.Fatalf("quorumctl %q: exit code %d\n%s", args, r.Code, r.Stderr)
		}
		return []byte(r.Stdout)
	}
	snapshot, restored, recovered := filepath.Join(dir, "snapshot"), filepath.Join(dir, "restored"), filepath.Join(dir, "recovered")
	quorumctl(append(c.client.clientFlags(), "--endpoints", n.ClientURL(), "snapshot", "save", snapshot)...)
	quorumctl("snapshot", "restore", snapshot, "--data-dir", restored, "--name", n.Name,
		"--initial-cluster", n.Name+"="+n.PeerURL(), "--initial-advertise-peer-urls", n.PeerURL())
	n.Stop()
	var plan struct{ Token string }
	testkit.Must(t, json.Unmarshal(quorumctl("recover", n.Dir, "--plan", "-w", "json"), &plan))
	quorumctl("recover", n.Dir, "--accept-loss", plan.Token, "--to", recovered)
	n.Unset("--initial-cluster", "--initial-cluster-state", "--data-dir", "--peer-crl-file", "--client-crl-file")

	wrong := other.member(n.Name)
	n.Set("--peer-cert-file="+wrong.cert(), "--peer-key-file="+wrong.key(), "--peer-trusted-ca-file="+wrong.ca(),
		"--cert-file="+wrong.cert(), "--key-file="+wrong.key())
	for says, trusted := range map[string][]authority{"was not issued by": {other}, "remote error: tls": {other, a}} {
		wrong.trust(trusted...)
		for _, how := range [][]string{
			{"--data-dir=" + recovered},
			{"--data-dir=" + n.Dir, "--force-new-cluster"},
			{"--data-dir=" + restored, "--join=" + c.Nodes[0].ClientURL()},
		} {
			for _, mode := range [][]string{{"--dry-run"}, nil} {
				r := cluster.Run(t, c.Program.Path, slices.Concat(n.Args(), how, mode), patience)
				output := strings.Join(strings.Fields(r.Stdout+r.Stderr), " ")
				if r.Code <= 0 || !strings.Contains(output, says) || !strings.Contains(output, "check the peer certificates") {
					t.Fatalf("%s %s: exit code %d, want a refusal with %q and a remedy\n%s%s", how, mode, r.Code, says, r.Stdout, r.Stderr)
				}
			}
		}
	}
	c.Revision(0) // the majority still serves

	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	own := c.members[n.Name]
	n.Set("--data-dir="+recovered, "--cert-file="+own.cert(), "--key-file="+own.key())
	n.Restart()
	c.Revision(2)
}
