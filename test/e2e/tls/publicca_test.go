package tls

import (
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestMoveToAnotherServingCA: a running member loads a certificate for clients from a CA that --trusted-ca-file does not have.
// TestWrongOrder has the case that peers use the same files.
func TestMoveToAnotherServingCA(t *testing.T) {
	private, public := newAuthority(t), newAuthority(t)
	m, peer, app := private.member("n1"), private.member("n1"), private.client("app")
	c := cluster.Start(t, cluster.Config{
		Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: app.config(),
		Flags: []string{
			"--cert-file=" + m.cert(), "--key-file=" + m.key(), "--trusted-ca-file=" + m.ca(),
			"--peer-cert-file=" + peer.cert(), "--peer-key-file=" + peer.key(), "--peer-trusted-ca-file=" + m.ca(),
		},
	})
	public.cert("member", "n1", "127.0.0.1")
	m.show(public, "n1")
	if _, ok := c.Nodes[0].AwaitLog("reloaded TLS certificate files", patience); !ok {
		t.Fatal("the certificate is not loaded")
	}
	app.trust(public)
	if r := ctl(t, c.Nodes[0].ClientURL(), append(app.clientFlags(), "--command-timeout=20s", "put", "k", "v")...); r.Code != 0 {
		t.Errorf("a client that trusts only the new CA: %s", r.Stderr)
	}
}
