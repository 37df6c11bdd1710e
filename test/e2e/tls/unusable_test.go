package tls

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// issueFor replaces the certificate of h with one that `quorumctl cert` would not make. The key stays.
func (a authority) issueFor(h holder, host string, from, to time.Time) {
	a.t.Helper()
	ca, err := tls.LoadX509KeyPair(a.file("ca.crt"), a.file("ca.key"))
	if err != nil {
		a.t.Fatal(err)
	}
	own, err := tls.LoadX509KeyPair(h.cert(), h.key())
	if err != nil {
		a.t.Fatal(err)
	}
	template := &x509.Certificate{Subject: own.Leaf.Subject, NotBefore: from, NotAfter: to, DNSNames: []string{host}}
	if ip := net.ParseIP(host); ip != nil {
		template.DNSNames, template.IPAddresses = nil, []net.IP{ip}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
	if err != nil {
		a.t.Fatal(err)
	}
	if err := os.WriteFile(h.cert(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		a.t.Fatal(err)
	}
}

// TestAutoTLSConflicts: flags with which members could never connect are refused at the start, with advice that works.
func TestAutoTLSConflicts(t *testing.T) {
	ca := "--peer-trusted-ca-file=" + newAuthority(t).file("ca.crt")
	c := cluster.New(t, cluster.Config{Program: cluster.QuorumKV(t), Secure: true, Flags: []string{"--auto-tls", "--peer-auto-tls"}})
	for flags, want := range map[string]string{
		ca:                              "--peer-auto-tls conflicts with --peer-trusted-ca-file",
		ca + " --peer-client-cert-auth": "--peer-auto-tls conflicts with --peer-trusted-ca-file",
		"--peer-client-cert-auth":       "--peer-auto-tls conflicts with --peer-client-cert-auth",
		"--client-cert-auth":            "--client-cert-auth with --auto-tls has no CA",
	} {
		r := cluster.Run(t, c.Program.Path, append(c.Nodes[0].Args(), strings.Fields(flags)...), 15*time.Second)
		if r.Code <= 0 || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s: exit code %d, without %q\n%s", flags, r.Code, want, r.Stderr)
		}
	}
}

// TestRenewalForAnotherHost: a member keeps its certificate if the new one lacks its advertised address, so peers can still reconnect.
func TestRenewalForAnotherHost(t *testing.T) {
	a := newAuthority(t)
	m, app := a.member("n1"), a.client("app")
	c := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: app.config(), Flags: m.flags()})
	a.issueFor(m, "other.example", time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0))
	if _, ok := c.Nodes[0].AwaitLogs("is not valid for", 2, patience); !ok {
		t.Fatal("the log does not name the missing host for both ports")
	}
	r := ctl(t, c.Nodes[0].ClientURL(), append(app.clientFlags(), "--command-timeout=20s", "endpoint", "status")...)
	if !strings.Contains(r.Stdout, `is not valid for "127.0.0.1" of --initial-advertise-peer-urls`) {
		t.Errorf("endpoint status: exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
}

// TestExpiryIsNoError: Status has no error for a certificate that expires soon, and endpoint status warns of it.
func TestExpiryIsNoError(t *testing.T) {
	a := newAuthority(t)
	m, app := a.member("n1"), a.client("app")
	a.issueFor(m, "127.0.0.1", time.Now().AddDate(-1, 0, 0), time.Now().Add(60*time.Hour))
	c := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: app.config(), Flags: m.flags()})
	if status, err := c.Status(0); err != nil || len(status.Errors) > 0 {
		t.Errorf("Status: %v, %v", status, err)
	}
	r := ctl(t, c.Nodes[0].ClientURL(), append(app.clientFlags(), "--command-timeout=20s", "endpoint", "status")...)
	if r.Code != 0 || !strings.Contains(r.Stdout, "warning: --cert-file") || !strings.Contains(r.Stdout, "expires in 2 days") {
		t.Errorf("endpoint status: exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
}

// TestDryRunWithRejectedPeerCertificate: etcd accepts a peer whose certificate is only for clients. A takeover would wait indefinitely.
func TestDryRunWithRejectedPeerCertificate(t *testing.T) {
	a := newAuthority(t)
	m, app := a.member("n1"), a.client("app")
	flags := append(m.flags(), "--peer-client-cert-file="+app.cert(), "--peer-client-key-file="+app.key())
	for voters, code := range map[int]int{1: 0, 3: 1} {
		c := cluster.Start(t, cluster.Config{Nodes: voters, Program: cluster.Etcd(t), Secure: true, TLS: app.config(), Flags: flags})
		r := cluster.Run(t, cluster.QuorumKV(t).Path, append(c.Nodes[0].Args(), "--dry-run"), patience)
		if r.Code != code || !strings.Contains(r.Stdout, "would reject") {
			t.Errorf("%d voters: exit code %d, want %d\n%s%s", voters, r.Code, code, r.Stdout, r.Stderr)
		}
	}
}
