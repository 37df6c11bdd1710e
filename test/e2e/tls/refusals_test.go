package tls

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestStartRefused has the mistakes with which a member does not start.
func TestStartRefused(t *testing.T) {
	a := newAuthority(t)
	n1, n2 := a.member("n1"), a.member("n2")
	c := cluster.New(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), Secure: true})
	for _, m := range []struct {
		flags []string
		want  string
	}{
		{nil, "needs --cert-file and --key-file; create the files with quorumctl cert"},
		{n1.flags()[:1], "specify the key file with --key-file"},
		{[]string{"--cert-file=" + n1.cert(), "--key-file=" + n2.key()},
			n2.key() + " does not match --cert-file " + n1.cert() + " (issued for n1 on "},
		{[]string{"--cert-file=" + n1.cert(), "--key-file=" + n1.key(), "--client-cert-auth"},
			"--client-cert-auth needs --trusted-ca-file; to accept every"},
	} {
		args := append(c.Nodes[0].Args(), "--peer-cert-file="+n1.cert(), "--peer-key-file="+n1.key())
		r := cluster.Run(t, c.Program.Path, append(args, m.flags...), patience)
		if r.Code <= 0 || !strings.Contains(r.Stderr, m.want) {
			t.Errorf("%q: exit code %d, without %q\n%s", m.flags, r.Code, m.want, r.Stderr)
		}
	}
}

// ctl runs quorumctl on one member.
func ctl(t *testing.T, endpoint string, args ...string) cluster.Result {
	t.Helper()
	return cluster.Run(t, cluster.Quorumctl(t), append([]string{"--command-timeout=2s", "--endpoints=" + endpoint}, args...), patience)
}

// TestClientRefused has what quorumctl and the member's log say when one end does not accept the other.
func TestClientRefused(t *testing.T) {
	a, other := newAuthority(t), newAuthority(t)
	anna, ben := a.client("anna"), other.client("ben")
	a.cert("client", "eve")
	eve := a.client("eve")
	a.cert("revoke", a.file("client-eve.crt"))
	c := cluster.New(t, cluster.Config{
		Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: anna.config(),
		NodeFlags: func(name string) []string { return a.member(name).flags() },
	})
	n := c.Nodes[0]
	elsewhere := strings.Replace(n.ClientURL(), "127.0.0.1", "127.0.0.2", 1) // where its certificate is not for
	n.Set("--listen-client-urls=" + n.ClientURL() + "," + elsewhere)
	c.StartAll()
	trusting := anna.clientFlags()[:2]
	foreign := append(trusting[:2:2], ben.clientFlags()[2:]...)
	for _, m := range []struct {
		mistake, endpoint string
		flags             []string
		says, logs        string
	}{
		{"another authority", n.ClientURL(), ben.clientFlags(),
			"has a certificate issued by \"QuorumKV CA ", "the remote side rejected the certificate"},
		{"another host", elsewhere, anna.clientFlags(),
			"not for 127.0.0.2. Use one of these hosts in --endpoints, or add the host to the certificate: " +
				"quorumctl cert member n1 127.0.0.2", ""},
		{"no certificate", n.ClientURL(), trusting, "Pass one with --cert and --key", "didn't provide a certificate"},
		{"a stranger's certificate", n.ClientURL(), foreign,
			"rejects the certificate in --cert: it was issued by", "was not issued by a CA in --trusted-ca-file"},
		{"a revoked certificate", n.ClientURL(), eve.clientFlags(), "the server log has the reason", "is revoked"},
	} {
		r := ctl(t, m.endpoint, append(m.flags, "get", "k")...)
		if r.Code == 0 || !strings.Contains(r.Stderr, m.says) {
			t.Errorf("%s: exit code %d, without %q\n%s", m.mistake, r.Code, m.says, r.Stderr)
		}
		if line, ok := n.AwaitLog(m.logs, patience); !ok {
			t.Errorf("%s: the log has no line with %q: %s", m.mistake, m.logs, line)
		}
	}
	if r := ctl(t, n.ClientURL(), append(anna.clientFlags(), "get", "k")...); r.Code != 0 {
		t.Errorf("a client without a mistake: exit code %d\n%s", r.Code, r.Stderr)
	}
}

// TestExpired: a member starts with an expired certificate, and says so until a new one comes, for which it needs no restart.
func TestExpired(t *testing.T) {
	a := authority{t, t.TempDir()}
	past := issue.Folder{Dir: a.dir, Now: time.Now().AddDate(-2, 0, 0)}
	if _, err := past.Init(); err != nil {
		t.Fatal(err)
	}
	if _, err := past.Member("n1", []string{"127.0.0.1"}); err != nil {
		t.Fatal(err)
	}
	client, m := a.client("app"), holder{t, t.TempDir()}
	m.trust(a)
	m.refuse(a)
	m.show(a, "n1")
	c := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: client.config(), Flags: m.flags()})
	n := c.Nodes[0]
	const advice = "quorumctl cert member n1 renews it"
	if line, _ := n.AwaitLog(advice, patience); !strings.Contains(line, "expired ") {
		t.Errorf("the log says %q", line)
	}
	r := ctl(t, n.ClientURL(), append(client.clientFlags(), "--insecure-skip-tls-verify", "endpoint", "status")...)
	if !strings.Contains(r.Stdout, advice) {
		t.Errorf("endpoint status: exit code %d, without %q\n%s%s", r.Code, advice, r.Stdout, r.Stderr)
	}
	if r := ctl(t, n.ClientURL(), append(client.clientFlags(), "get", "k")...); r.Code == 0 || !strings.Contains(r.Stderr, "expired on ") {
		t.Errorf("a client that verifies it: exit code %d\n%s", r.Code, r.Stderr)
	}

	a.cert("member", "n1")
	m.show(a, "n1")
	if _, ok := n.AwaitLogs("reloaded TLS certificate files", 2, patience); !ok {
		t.Fatal("the new certificate is not taken up")
	}
	r = ctl(t, n.ClientURL(), append(client.clientFlags(), "endpoint", "status")...)
	if r.Code != 0 || strings.Contains(r.Stdout, "expired") {
		t.Errorf("with the new certificate: exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
}

// TestPeerRefused starts a member with a certificate of another authority. Both ends log why they do not connect, and the others serve.
func TestPeerRefused(t *testing.T) {
	a, other := newAuthority(t), newAuthority(t)
	c := cluster.New(t, cluster.Config{
		Program: cluster.QuorumKV(t), Secure: true, TLS: a.client("app").config(),
		NodeFlags: func(name string) []string {
			m := a.member(name)
			if name == "n3" {
				other.cert("member", name, "127.0.0.1")
				m.show(other, name)
			}
			return m.flags()
		},
	})
	for _, n := range c.Nodes {
		n.Start()
	}
	c.Nodes[0].AwaitReady()
	c.Nodes[1].AwaitReady()
	const stranger = `the certificate \"n3\" (issued by \"QuorumKV CA `
	if line, _ := c.Nodes[0].AwaitLog(stranger, patience); !strings.Contains(line, "was not issued by a CA in --peer-trusted-ca-file") {
		t.Errorf("log of n1: %q", line)
	}
	if _, ok := c.Nodes[2].AwaitLog("the remote side rejected "+stranger, patience); !ok {
		t.Error("n3 does not log that its certificate is refused")
	}
}
