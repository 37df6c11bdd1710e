package connection

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
)

// pki is a folder with an authority. Its name in hints is CA.
type pki struct {
	t *testing.T
	issue.Folder
	ca string
}

func newPKI(t *testing.T) pki {
	t.Helper()
	f := issue.Folder{Dir: t.TempDir()}
	made, err := f.Init()
	if err != nil {
		t.Fatal(err)
	}
	return pki{t, f, made.Cert.Subject.CommonName}
}

func (p pki) at(now time.Time) pki {
	p.Now = now
	return p
}

func (p pki) member(name string) issue.Issued {
	p.t.Helper()
	made, err := p.Member(name, []string{"10.0.0.1"})
	if err != nil {
		p.t.Fatal(err)
	}
	return made
}

func (p pki) client(name string) issue.Issued {
	p.t.Helper()
	made, err := p.Client(name)
	if err != nil {
		p.t.Fatal(err)
	}
	return made
}

// server returns the configuration of a server. If clients is not nil, it wants certificates of that authority.
func (p pki) server(made issue.Issued, clients *pki) *tls.Config {
	p.t.Helper()
	pair, err := tls.LoadX509KeyPair(made.CertFile, made.KeyFile)
	if err != nil {
		p.t.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{"h2"}}
	if clients != nil {
		ca, err := pemfile.Open(clients.CAFile())
		if err != nil {
			p.t.Fatal(err)
		}
		config.ClientAuth, config.ClientCAs = tls.RequireAndVerifyClientCert, ca.Pool()
	}
	return config
}

// ask sends a request that is to fail, and returns its hints.
func ask(t *testing.T, endpoint string, secure clientv3.SecureConfig) (*exit.Error, string) {
	t.Helper()
	secure.InsecureTransport = true
	s := Settings{
		Spec:           clientv3.ConfigSpec{Endpoints: []string{endpoint}, Secure: &secure},
		CommandTimeout: 200 * time.Millisecond, logger: zap.NewNop(),
	}
	err := s.Ask(t.Context(), s.Spec.Endpoints, func(ctx context.Context, c *Session) error {
		_, err := c.Get(ctx, "a")
		return err
	})
	if err == nil {
		return nil, ""
	}
	return err, strings.Join(err.Hints, "\n")
}

// TestTLSHints has every mistake with TLS that a client can see, with a real server.
func TestTLSHints(t *testing.T) {
	p, other := newPKI(t), newPKI(t)
	past := p.at(time.Now().AddDate(-2, 0, 0))
	future := p.at(time.Now().AddDate(0, 0, 2))
	n1, alice, mallory := p.member("n1"), p.client("alice"), other.client("mallory")
	of := func(made issue.Issued) clientv3.SecureConfig {
		return clientv3.SecureConfig{Cacert: p.CAFile(), Cert: made.CertFile, Key: made.KeyFile}
	}
	trusting := clientv3.SecureConfig{Cacert: p.CAFile()}
	wanting := p.server(n1, &p)
	wanting12 := wanting.Clone()
	wanting12.MaxVersion = tls.VersionTLS12
	silent := p.server(n1, &p)
	silent.ClientCAs = nil // it does not say which authorities it accepts
	silent.ClientAuth = tls.RequireAnyClientCert
	rsaOnly := p.server(n1, nil)
	rsaOnly.MaxVersion, rsaOnly.CipherSuites = tls.VersionTLS12, []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}
	noHTTP2 := p.server(n1, nil)
	noHTTP2.NextProtos = []string{"http/1.1"}
	noALPN := p.server(n1, nil)
	noALPN.NextProtos = nil

	for name, c := range map[string]struct {
		server *tls.Config // nil without TLS
		scheme string
		flags  clientv3.SecureConfig
		want   []string
	}{
		"no authority": {p.server(n1, nil), "https://", clientv3.SecureConfig{},
			[]string{`has a certificate issued by "` + p.ca + `"`, "--cacert"}},
		"another authority": {p.server(n1, nil), "https://", clientv3.SecureConfig{Cacert: other.CAFile()},
			[]string{`has a certificate issued by "` + p.ca + `"; --cacert has "` + other.ca + `"`}},
		"nobody's certificate": {selfSigned(t), "https://", trusting,
			[]string{"has a self-signed certificate", "--cacert"}},
		"no such host": {p.server(n1, nil), "unixs://", trusting,
			[]string{"for localhost, 10.0.0.1, 127.0.0.1, ::1, not for n1", "quorumctl cert member n1 10.0.0.1 n1"}},
		"a user's certificate": {p.server(alice, nil), "https://", trusting, []string{"without host names", "127.0.0.1"}},
		"expired": {past.server(past.member("old"), nil), "https://", trusting,
			[]string{"expired on ", "quorumctl cert member old"}},
		"not valid yet": {future.server(future.member("new"), nil), "https://", trusting, []string{"not valid before", "clock"}},
		"no client certificate": {wanting, "https://", trusting,
			[]string{`requires a client certificate issued by "` + p.ca + `"`, "--cert and --key"}},
		"none with TLS 1.2":             {wanting12, "https://", trusting, []string{"requires a client certificate", "--cert and --key"}},
		"none for an unknown authority": {silent, "https://", trusting, []string{"requires a client certificate. Pass one"}},
		"a client of another authority": {wanting, "https://", of(mallory),
			[]string{"rejects the certificate", `it was issued by "` + other.ca + `", but must be issued by "` + p.ca + `"`}},
		"the same with TLS 1.2": {wanting12, "https://", of(mallory), []string{"rejects the certificate", "must be issued by"}},
		"an expired client": {wanting, "https://", of(past.client("bob")),
			[]string{"rejects the certificate", "expired", "quorumctl cert client bob"}},
		"a revoked client": {refusing(wanting), "https://", of(alice), []string{"rejects the certificate",
			"the server log has the reason"}},
		"no common cipher suite": {rsaOnly, "https://", trusting, []string{"uses TLS, but rejects the handshake", "--cipher-suites"}},
		"no intermediate CA": {belowIntermediate(t, time.Hour, 1), "https://", trusting,
			[]string{`If "between" is an intermediate CA, append its certificate to the member's --cert-file`}},
		"expired intermediate CA": {belowIntermediate(t, -time.Minute, 2), "https://", trusting, []string{`whose CA "between" expired on`}},
		"http to https": {p.server(n1, nil), "http://", clientv3.SecureConfig{},
			[]string{"uses TLS", "use https://127.0.0.1:", `CA "` + p.ca + `" with --cacert`}},
		"no scheme to https": {p.server(n1, nil), "", clientv3.SecureConfig{},
			[]string{"uses TLS", "use https://127.0.0.1:"}},
		"http to https with clients":   {wanting12, "http://", clientv3.SecureConfig{}, []string{"uses TLS", p.ca}},
		"https to http":                {nil, "https://", trusting, []string{"does not use TLS", "use http://127.0.0.1:"}},
		"flags for TLS to http":        {nil, "", trusting, []string{"does not use TLS", "use http://127.0.0.1:"}},
		"https to a web server":        {noHTTP2, "https://", trusting, []string{"uses TLS, but does not serve gRPC"}},
		"https to a server of old TLS": {noALPN, "https://", trusting, []string{"uses TLS, but does not serve gRPC"}},
	} {
		t.Run(name, func(t *testing.T) {
			var options []grpc.ServerOption
			if c.server != nil {
				options = append(options, grpc.Creds(rawTLS{credentials.NewTLS(c.server), c.server}))
			}
			address := fakeserver.Start(t, options...).Address
			if c.scheme == "unixs://" {
				address = socketTo(t, address, "n1")
			}
			endpoint := c.scheme + address
			failed, hints := ask(t, endpoint, c.flags)
			if failed == nil {
				t.Fatal("it worked")
			}
			for _, part := range append(c.want, endpoint) {
				if !strings.Contains(hints, part) {
					t.Errorf("%q lacks %q", hints, part)
				}
			}
		})
	}
}

// rawTLS keeps the protocols that a test wants: gRPC's own credentials add h2.
type rawTLS struct {
	credentials.TransportCredentials
	config *tls.Config
}

func (r rawTLS) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	server := tls.Server(conn, r.config)
	if err := server.Handshake(); err != nil {
		conn.Close()
		return nil, nil, err
	}
	return server, credentials.TLSInfo{State: server.ConnectionState()}, nil
}

// refusing is a server that refuses each certificate, as one with a list of revoked ones does.
func refusing(config *tls.Config) *tls.Config {
	config = config.Clone()
	config.VerifyPeerCertificate = func([][]byte, [][]*x509.Certificate) error { return os.ErrPermission }
	return config
}

func selfSigned(t *testing.T) *tls.Config {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "n1"}, NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, NextProtos: []string{"h2"}}
}

// TestTLSWorks has what etcdctl can do.
func TestTLSWorks(t *testing.T) {
	p := newPKI(t)
	n1, alice := p.member("n1"), p.client("alice")
	open := fakeserver.Start(t, grpc.Creds(credentials.NewTLS(p.server(n1, nil)))).Address
	closed := fakeserver.Start(t, grpc.Creds(credentials.NewTLS(p.server(n1, &p)))).Address
	withAlice := clientv3.SecureConfig{Cacert: p.CAFile(), Cert: alice.CertFile, Key: alice.KeyFile}
	both := filepath.Join(t.TempDir(), "both.pem")
	var text []byte
	for _, name := range []string{alice.KeyFile, alice.CertFile} {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, data...)
	}
	if err := os.WriteFile(both, text, 0o600); err != nil {
		t.Fatal(err)
	}
	der := func(name string) string {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(data)
		name = filepath.Join(t.TempDir(), "der")
		if err := os.WriteFile(name, block.Bytes, 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	inDER := clientv3.SecureConfig{Cacert: der(p.CAFile()), Cert: der(alice.CertFile), Key: der(alice.KeyFile)}
	for name, c := range map[string]struct {
		endpoint string
		flags    clientv3.SecureConfig
	}{
		"files that are no PEM":    {"https://" + closed, inDER},
		"authority only":           {"https://" + open, clientv3.SecureConfig{Cacert: p.CAFile()}},
		"without a scheme":         {open, clientv3.SecureConfig{Cacert: p.CAFile()}},
		"a certificate not wanted": {open, withAlice},
		"no check":                 {"https://" + open, clientv3.SecureConfig{InsecureSkipVerify: true}},
		"client certificate":       {"https://" + closed, withAlice},
		"one file for both":        {"https://" + closed, clientv3.SecureConfig{Cacert: p.CAFile(), Cert: both, Key: both}},
		"a socket":                 {"unixs://" + socketTo(t, closed, "localhost"), withAlice},
		"certificate and no check": {closed, clientv3.SecureConfig{InsecureSkipVerify: true, Cert: alice.CertFile, Key: alice.KeyFile}},
	} {
		if err, _ := ask(t, c.endpoint, c.flags); err != nil {
			t.Errorf("%s: %v %q", name, err, err.Hints)
		}
	}
}

// socketTo makes a socket that leads to an address. Clients want to see the name of its file in the certificate.
func socketTo(t *testing.T, address, name string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	var conns sync.WaitGroup
	conns.Go(func() {
		for {
			from, err := l.Accept()
			if err != nil {
				return
			}
			to, err := net.Dial("tcp", address)
			if err != nil {
				from.Close()
				continue
			}
			pass := func(to, from net.Conn) {
				io.Copy(to, from)
				to.Close()
			}
			conns.Go(func() { pass(to, from) })
			conns.Go(func() { pass(from, to) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		conns.Wait()
	})
	return path
}

// TestTLSFiles has mistakes with the files of the flags. The errors are etcdctl's.
func TestTLSFiles(t *testing.T) {
	p := newPKI(t)
	alice, bob := p.client("alice"), p.client("bob")
	for name, c := range map[string]struct {
		flags clientv3.SecureConfig
		want  string
	}{
		"exchanged":            {clientv3.SecureConfig{Cert: alice.KeyFile, Key: alice.CertFile}, "swap them"},
		"another key":          {clientv3.SecureConfig{Cert: alice.CertFile, Key: bob.KeyFile}, "quorumctl cert show"},
		"no key":               {clientv3.SecureConfig{Cert: alice.CertFile}, "must be used together"},
		"a key as --cacert":    {clientv3.SecureConfig{Cacert: alice.KeyFile}, "quorumctl cert show"},
		"a folder as --cacert": {clientv3.SecureConfig{Cacert: p.Dir}, "must be readable"},
	} {
		failed, hints := ask(t, "https://127.0.0.1:1", c.flags)
		if failed == nil || failed.Code != exit.BadArgs || !strings.Contains(hints, c.want) {
			t.Errorf("%s: %v, %q lacks %q", name, failed, hints, c.want)
		}
	}
}

// A member that speaks only TLS says so to a client without. Nothing was changed then, and nobody has to knock at it.
func TestRefusedWithoutTLS(t *testing.T) {
	err := status.Error(codes.Unavailable, "this address speaks TLS only: use https:// in its URL")
	if got := hints(err, reach{endpoints: []string{"127.0.0.1:1"}}); len(got) != 1 || !strings.Contains(got[0], "--cacert") {
		t.Errorf("hints: %q", got)
	}
	if outcomeOpen(err) {
		t.Error("the request may have changed something")
	}
}

// belowIntermediate is a server whose certificate an intermediate CA with so much time left signed. It sends the first n of both.
func belowIntermediate(t *testing.T, left time.Duration, n int) *tls.Config {
	t.Helper()
	config := selfSigned(t)
	pair := &config.Certificates[0]
	caKey, from := selfSigned(t).Certificates[0].PrivateKey.(crypto.Signer), time.Now().Add(-time.Hour)
	subjects := []crypto.PublicKey{pair.PrivateKey.(crypto.Signer).Public(), caKey.Public()}
	between := &x509.Certificate{
		Subject: pkix.Name{CommonName: "between"}, IsCA: true, BasicConstraintsValid: true, NotBefore: from, NotAfter: time.Now().Add(left),
	}
	leaf := &x509.Certificate{IPAddresses: []net.IP{{127, 0, 0, 1}}, NotBefore: from, NotAfter: time.Now().Add(time.Hour)}
	pair.Certificate, pair.Leaf = nil, nil
	for i, c := range [][2]*x509.Certificate{{leaf, between}, {between, {Subject: pkix.Name{CommonName: "root"}}}}[:n] {
		der, err := x509.CreateCertificate(rand.Reader, c[0], c[1], subjects[i], caKey)
		if err != nil {
			t.Fatal(err)
		}
		pair.Certificate = append(pair.Certificate, der)
	}
	return config
}
