package certs

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"slices"
	"testing"
)

// TestClients shakes hands on the port for clients.
func TestClients(t *testing.T) {
	ca, other := newAuthority(t, "CA"), newAuthority(t, "Other CA")
	f := newFolder(t)
	files := f.member(ca.member(t, "n1"))

	s := open(t, Clients, files, Policy{})
	m := meet(s.Server(), dialer(ca, "n1", pair{}))
	m.accepted(t)
	if m.client.NegotiatedProtocol != "h2" {
		t.Errorf("protocol %q", m.client.NegotiatedProtocol)
	}
	if !slices.Contains(s.Server().NextProtos, "h2") {
		t.Error("net/http would not speak HTTP/2 although the handshake offers it")
	}
	plain := dialer(ca, "n1", pair{})
	plain.NextProtos = nil
	meet(s.Server(), plain).accepted(t)

	files.CA = f.write("ca.pem", ca.certPEM())
	s = open(t, Clients, files, Policy{})
	alice := ca.client(t, "alice")
	m = meet(s.Server(), dialer(ca, "n1", alice))
	m.accepted(t)
	if len(m.server.VerifiedChains) != 1 || !m.server.VerifiedChains[0][0].Equal(alice.cert) {
		t.Errorf("verified %v", m.server.VerifiedChains)
	}
	m = meet(s.Server(), dialer(ca, "n1", pair{}))
	wantError(t, m.clientErr, "certificate required")
	wantError(t, m.serverErr, "didn't provide a certificate")
	wantError(t, s.Explain(meet(s.Server(), dialer(ca, "n1", other.client(t, "eve"))).serverErr),
		`the certificate "eve" (issued by "Other CA", usable by clients) was not issued by a CA in --trusted-ca-file`, `"CA"`)
	wantError(t, s.Explain(meet(s.Server(), dialer(ca, "n1", newAuthority(t, "CA").client(t, "eve"))).serverErr),
		"was not issued by the CA of that name in --trusted-ca-file")
	server := ca.sign(t, x509.Certificate{Subject: pkix.Name{CommonName: "web"}, ExtKeyUsage: forServers})
	wantError(t, s.Explain(meet(s.Server(), dialer(ca, "n1", server)).serverErr), `"web"`, "is not valid for use by clients")
	wantError(t, s.Explain(meet(s.Server(), dialer(other, "n1", alice)).serverErr),
		`the remote side rejected the certificate "n1" (issued by "CA", for "n1", usable by servers and clients)`)

	s = open(t, Clients, files, Policy{AllowedHostnames: []string{"app.example.org"}})
	wantError(t, meet(s.Server(), dialer(ca, "n1", alice)).serverErr,
		`"alice"`, "is not one that --client-cert-allowed-hostname allows")
	app := ca.sign(t, x509.Certificate{DNSNames: []string{"*.example.org"}, ExtKeyUsage: forClients})
	meet(s.Server(), dialer(ca, "n1", app)).accepted(t)
}

// TestTickets: a ticket would let a client in without showing its certificate, which may have been revoked.
func TestTickets(t *testing.T) {
	ca := newAuthority(t, "CA")
	s := open(t, Clients, newFolder(t).member(ca.member(t, "n1")), Policy{})
	client := dialer(ca, "n1", pair{})
	client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		client.MaxVersion = version
		for range 2 {
			m := meet(s.Server(), client)
			m.accepted(t)
			if m.client.DidResume {
				t.Errorf("%s: resumed a session", tls.VersionName(version))
			}
		}
	}
}

func TestVersionsAndSuites(t *testing.T) {
	ca := newAuthority(t, "CA")
	files := newFolder(t).member(ca.member(t, "n1"))
	client := dialer(ca, "n1", pair{})
	client.MinVersion, client.MaxVersion = tls.VersionTLS11, tls.VersionTLS11
	wantError(t, meet(open(t, Clients, files, Policy{}).Server(), client).serverErr, "version")

	client = dialer(ca, "n1", pair{})
	m := meet(open(t, Clients, files, Policy{MaxVersion: tls.VersionTLS12,
		CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384}}).Server(), client)
	m.accepted(t)
	if m.client.Version != tls.VersionTLS12 || m.client.CipherSuite != tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384 {
		t.Errorf("%s, %s", tls.VersionName(m.client.Version), tls.CipherSuiteName(m.client.CipherSuite))
	}
	client.MaxVersion = tls.VersionTLS12
	wantError(t, meet(open(t, Clients, files, Policy{MinVersion: tls.VersionTLS13}).Server(), client).serverErr, "version")
}

// TestMembers shows certificates of one authority to the port for members. As kubeadm's, it signs members and clients.
func TestMembers(t *testing.T) {
	ca := newAuthority(t, "etcd-ca")
	f := newFolder(t)
	n1 := ca.member(t, "n1")
	files := f.member(n1)
	files.CA = f.write("ca.pem", ca.certPEM())
	sign := func(c x509.Certificate) pair { return ca.sign(t, c) }
	named := func(name string) pkix.Name { return pkix.Name{CommonName: name} }

	member := sign(x509.Certificate{Subject: named("member"), IPAddresses: []net.IP{{10, 0, 0, 1}}, ExtKeyUsage: forBoth})
	server := sign(x509.Certificate{Subject: named("server"), DNSNames: []string{"n2"}, ExtKeyUsage: forServers})
	old := sign(x509.Certificate{Subject: named("old"), DNSNames: []string{"n3"}})
	client := sign(x509.Certificate{Subject: named("client"), DNSNames: []string{"n4"}, ExtKeyUsage: forClients})
	nameless := sign(x509.Certificate{Subject: named("nameless"), ExtKeyUsage: forBoth})
	stranger := newAuthority(t, "Other CA").member(t, "n5")
	emptyHost := sign(x509.Certificate{Subject: named("cfssl"), DNSNames: []string{""}, ExtKeyUsage: forBoth})
	wantError(t, meet(open(t, Peers, files, Policy{}).Server(), dialer(ca, "n1", emptyHost)).serverErr, "has no host name or IP address")

	for _, c := range []struct {
		rule    string
		policy  Policy
		refused map[*pair]string // and all others are accepted
	}{
		{"default", Policy{}, map[*pair]string{
			&client:   `"client" (issued by "etcd-ca", for "n4", usable by clients) is not valid for use by servers`,
			&nameless: "has no host name or IP address",
			&stranger: "was not issued by a CA in --peer-trusted-ca-file",
		}},
		{"any name", Policy{AnyName: true}, map[*pair]string{&client: "is not valid for use by servers",
			&stranger: "not issued by a CA in"}},
		{"common names", Policy{AllowedCNs: []string{"client", "nameless"}}, map[*pair]string{
			&member: "is not one that --peer-cert-allowed-cn allows", &server: "allows", &old: "allows", &stranger: "not issued by a CA in",
		}},
		{"host names", Policy{AllowedHostnames: []string{"n4", "10.0.0.1"}}, map[*pair]string{
			&server: "is not one that --peer-cert-allowed-hostname allows", &old: "allows", &nameless: "allows",
			&stranger: "not issued by a CA in",
		}},
	} {
		s := open(t, Peers, files, c.policy)
		for _, p := range []*pair{&member, &server, &old, &client, &nameless, &stranger} {
			m := meet(s.Server(), dialer(ca, "n1", *p))
			switch want, refused := c.refused[p]; {
			case refused && m.serverErr == nil:
				t.Errorf("%s: accepts %s", c.rule, title(p.cert))
			case refused:
				wantError(t, m.serverErr, want)
			case m.serverErr != nil:
				t.Errorf("%s: %v", c.rule, m.serverErr)
			}
		}
		wantError(t, meet(s.Server(), dialer(ca, "n1", pair{})).serverErr, "didn't provide a certificate")
	}
}

// TestDial lets members dial each other, each with a side of its own.
func TestDial(t *testing.T) {
	ca := newAuthority(t, "CA")
	member := func(p pair, policy Policy) *Side {
		f := newFolder(t)
		files := f.member(p)
		files.CA = f.write("ca.pem", ca.certPEM())
		return open(t, Peers, files, policy)
	}
	n1, n2 := member(ca.member(t, "n1"), Policy{}), member(ca.member(t, "n2"), Policy{})
	meet(n1.Server(), n2.Client("n1")).accepted(t)
	wantError(t, meet(n1.Server(), n2.Client("n3")).clientErr, `"n1" (issued by "CA", for "n1"`, "is not valid for n3")
	wantError(t, meet(n1.Server(), n2.Client("")).clientErr, "the server name is unknown")
	wantError(t, meet(member(newAuthority(t, "Other CA").member(t, "n1"), Policy{}).Server(), n2.Client("n1")).clientErr,
		"was not issued by a CA in --peer-trusted-ca-file")
	onlyN2 := member(ca.member(t, "n3"), Policy{AllowedCNs: []string{"n2"}})
	wantError(t, meet(n1.Server(), onlyN2.Client("n1")).clientErr, "is not one that --peer-cert-allowed-cn allows")
	meet(n2.Server(), onlyN2.Client("n2")).accepted(t)
	between := ca.authority(t, "between")
	f, n4 := newFolder(t), between.member(t, "n4")
	files := Files{Cert: f.write("all", n4.certPEM(), between.certPEM(), n4.keyPEM(t)), CA: f.write("ca.pem", ca.certPEM())}
	meet(n1.Server(), open(t, Peers, files, Policy{}).Client("n1")).accepted(t)

	byAddress := ca.sign(t, x509.Certificate{IPAddresses: []net.IP{{10, 0, 0, 1}}, ExtKeyUsage: forBoth})
	meet(member(byAddress, Policy{}).Server(), n2.Client("10.0.0.1")).accepted(t)
	wantError(t, meet(member(byAddress, Policy{}).Server(), n2.Client("10.0.0.2")).clientErr, "is not valid for 10.0.0.2")
}

// TestClientCertificate: a member shows the other one of its certificates when it dials.
func TestClientCertificate(t *testing.T) {
	ca := newAuthority(t, "CA")
	f := newFolder(t)
	files := f.member(ca.member(t, "n1"))
	files.CA = f.write("ca.pem", ca.certPEM())
	dial := ca.client(t, "n1-client")
	files.ClientCert, files.ClientKey = f.write("client.pem", dial.certPEM()), f.write("client-key.pem", dial.keyPEM(t))
	s := open(t, Peers, files, Policy{AllowedCNs: []string{"n1", "n1-client"}})
	m := meet(s.Server(), s.Client("n1"))
	m.accepted(t)
	if got := title(m.server.PeerCertificates[0]); got != "n1-client" {
		t.Errorf("shows %s", got)
	}
	if p := s.Problems(); len(p) > 0 {
		t.Errorf("problems: %q", p)
	}
	wantText(t, one(t, open(t, Peers, files, Policy{}).Problems()),
		"other members with the same settings would reject --peer-client-cert-file", "is not valid for use by servers",
		"set --peer-cert-allowed-cn on all members", `"n1", "n1-client"`)
	strict := open(t, Peers, files, Policy{})
	wantError(t, meet(strict.Server(), strict.Client("n1")).serverErr, "set --peer-cert-allowed-cn on all members")
}

func one(t testing.TB, texts []string) string {
	t.Helper()
	if len(texts) != 1 {
		t.Fatalf("want one text, got %q", texts)
	}
	return texts[0]
}

// TestHandshakeCauses: the log names the cause of failures whose TLS errors point elsewhere.
func TestHandshakeCauses(t *testing.T) {
	root, f := newAuthority(t, "root"), newFolder(t)
	files := f.member(root.member(t, "n1"))
	files.CA = f.write("ca.pem", root.certPEM())
	s := open(t, Clients, files, Policy{})
	alice := root.authority(t, "between").client(t, "alice")
	wantError(t, s.Explain(meet(s.Server(), dialer(root, "n1", alice)).serverErr), `If "between" is an intermediate CA, append its certificate`)
	wantError(t, s.Explain(errors.New("local error: tls: bad record MAC")), `probably does not trust the certificate "n1"`)

	const cause = "--cipher-suites has no suite for the ECDSA key of --cert-file"
	rsaOnly := Policy{CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}}
	s = open(t, Clients, files, rsaOnly)
	noFindings(t, s) // TLS 1.3 works
	wantText(t, one(t, s.inspect().notes), cause)
	rsaOnly.MaxVersion = tls.VersionTLS12
	s = open(t, Clients, files, rsaOnly)
	wantText(t, one(t, s.Problems()), cause)
	wantError(t, s.Explain(meet(s.Server(), dialer(root, "n1", alice)).serverErr), cause)
}
