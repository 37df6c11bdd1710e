package certs

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

// TestMistakes has what Open says about each: the flag, the file, and what to do.
func TestMistakes(t *testing.T) {
	f := newFolder(t)
	ca := newAuthority(t, "CA")
	n1, n2 := ca.member(t, "n1"), ca.member(t, "n2")
	good := f.member(n1)
	good.CA = f.write("ca.pem", ca.certPEM())
	block := func(kind, text string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte(text)}))
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, n1.key)
	if err != nil {
		t.Fatal(err)
	}
	with := func(change func(*Files)) Files {
		files := good
		change(&files)
		return files
	}
	key := func(name string, parts ...string) Files {
		return with(func(c *Files) { c.Key = f.write(name, parts...) })
	}
	cert := func(name string, parts ...string) Files {
		return with(func(c *Files) { c.Cert = f.write(name, parts...) })
	}
	noCA := with(func(c *Files) { c.CA = "" })
	notOfN1 := " (issued for n1 on " + n1.cert.NotBefore.Format("2 January 2006") +
		"): use the private key that was created with the certificate"
	lockedPEM := "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\nAAAA\n" +
		"-----END RSA PRIVATE KEY-----\n"

	for _, c := range []struct {
		port   Port
		files  Files
		policy Policy
		want   string // without the folder
	}{
		{files: Files{}, want: "needs --cert-file and --key-file; create the files with quorumctl cert, or use --auto-tls for tests"},
		{port: Peers, files: Files{},
			want: "needs --peer-cert-file and --peer-key-file; create the files with quorumctl cert, or use --peer-auto-tls for tests"},
		{files: key("k2.pem", n2.keyPEM(t)),
			want: "--key-file k2.pem does not match --cert-file c.pem" + notOfN1},
		{port: Peers, files: key("other.pem", n2.keyPEM(t)),
			want: "--peer-key-file other.pem does not match --peer-cert-file c.pem" + notOfN1},
		{files: with(func(c *Files) { c.Cert = f.path("none.pem") }), want: "--cert-file none.pem does not exist"},
		{files: with(func(c *Files) { c.Cert = f.dir }), want: "--cert-file . is a directory or a device, not a file"},
		{files: with(func(c *Files) { c.Key = "" }),
			want: "--cert-file c.pem contains no private key: specify the key file with --key-file"},
		{files: cert("k.pem", n1.keyPEM(t)), want: "--cert-file k.pem contains a private key, not a certificate"},
		{files: cert("empty.pem", "\n"), want: "--cert-file empty.pem is empty"},
		{files: cert("cut.pem", n1.certPEM()[:300]), want: "--cert-file cut.pem is corrupt or truncated"},
		{files: cert("two.pem", n1.certPEM(), ca.certPEM()[:300]), want: "--cert-file two.pem is corrupt or truncated"},
		{files: cert("text.pem", "hello"), want: "--cert-file text.pem contains no certificate, key or revocation list"},
		{files: cert("csr.pem", block("CERTIFICATE REQUEST", string(csr))),
			want: "--cert-file csr.pem contains a certificate request, not a certificate: have a CA issue a certificate from the request"},
		{files: key("locked.pem", block("ENCRYPTED PRIVATE KEY", "x")),
			want: "--key-file locked.pem contains a password-protected key, not a private key: " +
				"remove the password with openssl pkey -in OLD -out NEW"},
		{files: key("old.pem", lockedPEM),
			want: "--key-file old.pem contains a password-protected key, not a private key: " +
				"remove the password with openssl pkey -in OLD -out NEW"},
		{files: cert("n1.p12", "\x30\x05\x02\x01\x03\x30\x00"),
			want: "--cert-file n1.p12 contains a PKCS #12 archive, not a certificate: extract the certificate and key with " +
				"openssl pkcs12 -nodes -in OLD -out NEW"},
		{files: with(func(c *Files) { c.CA = c.Key }),
			want: "--trusted-ca-file k.pem contains a private key, not a CA certificate"},
		{files: with(func(c *Files) { c.CRL = c.CA }),
			want: "--client-crl-file ca.pem contains a certificate, not a supported certificate revocation list (CRL)"},
		{files: with(func(c *Files) { c.CRL = f.write("v1.crl", crlPEM(version1List(t))) }),
			want: "--client-crl-file v1.crl contains a version 1 revocation list, not a supported certificate revocation list (CRL): " +
				"openssl ca writes version 2 if its configuration has a crlnumber"},
		{port: Peers, files: with(func(c *Files) { c.CRL = c.CA }),
			want: "--peer-crl-file ca.pem contains a certificate, not a supported certificate revocation list (CRL)"},
		{files: with(func(c *Files) { c.ClientKey = c.Key }), want: "--client-key-file k.pem needs --client-cert-file"},
		{port: Peers, files: with(func(c *Files) { c.ClientCert, c.ClientKey = c.Cert, f.path("k2.pem") }),
			want: "--peer-client-key-file k2.pem does not match --peer-client-cert-file c.pem" + notOfN1},
		{files: noCA, policy: Policy{ClientAuth: true},
			want: "--client-cert-auth needs --trusted-ca-file; to accept every CA that this machine trusts, " +
				"as etcd does, specify the system's CA bundle"},
		{port: Peers, files: noCA, policy: Policy{ClientAuth: true},
			want: "--peer-client-cert-auth needs --peer-trusted-ca-file; to accept every CA that this machine trusts, " +
				"as etcd does, specify the system's CA bundle"},
		{files: with(func(c *Files) { c.CA, c.CRL = "", "x.crl" }),
			want: "--client-crl-file x.crl needs --trusted-ca-file: without a CA, the member does not request client certificates"},
		{port: Peers, files: noCA, policy: Policy{AllowedCNs: []string{"n1"}},
			want: "--peer-cert-allowed-cn needs --peer-trusted-ca-file: without a CA, the member does not request client certificates"},
		{files: noCA, policy: Policy{AllowedHostnames: []string{"n1"}},
			want: "--client-cert-allowed-hostname needs --trusted-ca-file: without a CA, the member does not request client certificates"},
		{port: Peers, files: good, policy: Policy{AllowedCNs: []string{"n1"}, AllowedHostnames: []string{"n1"}},
			want: "--peer-cert-allowed-cn and --peer-cert-allowed-hostname: set only one of them"},
		{files: good, policy: Policy{MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS12},
			want: "--tls-max-version TLS1.2 is below --tls-min-version TLS1.3"},
		{files: good, policy: Policy{MinVersion: tls.VersionTLS13, CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}},
			want: "--cipher-suites has no effect with --tls-min-version TLS1.3, whose cipher suites are not configurable: " +
				"remove --cipher-suites"},
	} {
		if c.port == "" {
			c.port = Clients
		}
		_, err := Open(c.port, c.files, c.policy, hclog.NewNullLogger())
		if err == nil {
			t.Errorf("no error; want %q", c.want)
			continue
		}
		got := strings.ReplaceAll(strings.ReplaceAll(err.Error(), f.dir+string(filepath.Separator), ""), f.dir, ".")
		if got != c.want && !(strings.Contains(c.want, "corrupt") && strings.HasPrefix(got, c.want)) {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

// version1List is what `openssl ca -gencrl` makes by default.
func version1List(t testing.TB) []byte {
	t.Helper()
	algorithm := pkix.AlgorithmIdentifier{Algorithm: asn1.ObjectIdentifier{1, 2, 840, 10045, 4, 3, 2}} // ECDSA with SHA-256
	type toSign struct {
		Algorithm pkix.AlgorithmIdentifier
		Issuer    pkix.RDNSequence
		Update    time.Time
	}
	der, err := asn1.Marshal(struct {
		List      toSign
		Algorithm pkix.AlgorithmIdentifier
		Signature asn1.BitString
	}{toSign{algorithm, pkix.Name{CommonName: "CA"}.ToRDNSequence(), time.Now().UTC()}, algorithm, asn1.BitString{}})
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// TestFileOrder opens files whose parts are in another order than TLS sends them.
func TestFileOrder(t *testing.T) {
	f := newFolder(t)
	root := newAuthority(t, "root")
	between := root.authority(t, "between")
	n1 := between.member(t, "n1")
	one := f.write("all.pem", n1.keyPEM(t), between.certPEM(), n1.certPEM())
	s := open(t, Clients, Files{Cert: one}, Policy{})
	m := meet(s.Server(), dialer(root, "n1", pair{}))
	m.accepted(t)
	if shown := m.client.PeerCertificates; len(shown) != 2 || !shown[0].Equal(n1.cert) {
		t.Errorf("shows %d certificates, the first for %s", len(shown), title(shown[0]))
	}
}

func TestSystemBundle(t *testing.T) {
	const bundle = "/etc/ssl/certs/ca-certificates.crt"
	if _, err := os.Stat(bundle); err != nil {
		t.Skip(err)
	}
	f := newFolder(t)
	files := f.member(newAuthority(t, "CA").member(t, "n1"))
	files.CA = bundle
	if problems := open(t, Clients, files, Policy{}).Problems(); len(problems) > 0 {
		t.Errorf("problems: %q", problems)
	}
}

func TestNames(t *testing.T) {
	if v, err := Version("TLS1.3"); v != tls.VersionTLS13 || err != nil {
		t.Error(v, err)
	}
	if v, err := Version(""); v != 0 || err != nil {
		t.Error(v, err)
	}
	_, err := Version("1.3")
	wantError(t, err, `"1.3" is not a supported TLS version: use TLS1.2 or TLS1.3`)

	ids, err := CipherSuites([]string{"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"})
	if err != nil || len(ids) != 2 || ids[1] != tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256 {
		t.Error(ids, err)
	}
	_, err = CipherSuites([]string{"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA265"})
	wantError(t, err, `did you mean TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256?`)
	_, err = CipherSuites([]string{"HIGH"})
	wantError(t, err, `unknown cipher suite "HIGH"; the supported suites are TLS_`, "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384")
}
