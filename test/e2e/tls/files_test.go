package tls

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// authority is a folder that belongs to `quorumctl cert`.
type authority struct {
	t   *testing.T
	dir string
}

func newAuthority(t *testing.T) authority {
	t.Helper()
	a := authority{t, filepath.Join(t.TempDir(), "tls")}
	a.cert("init")
	return a
}

// cert runs `quorumctl cert` with these words.
func (a authority) cert(words ...string) {
	a.t.Helper()
	args := append(append([]string{"cert"}, words...), "--dir", a.dir)
	if r := cluster.Run(a.t, cluster.Quorumctl(a.t), args, 10*time.Second); r.Code != 0 {
		a.t.Fatalf("quorumctl %q: exit code %d\n%s%s", args, r.Code, r.Stdout, r.Stderr)
	}
}

func (a authority) file(name string) string { return filepath.Join(a.dir, name) }

// holder is a machine with a certificate: a member's or a client's. Its files are copies, as on machines of their own.
type holder struct {
	t   *testing.T
	dir string
}

// member returns the files of a member at 127.0.0.1.
func (a authority) member(name string) holder {
	a.t.Helper()
	a.cert("member", name, "127.0.0.1")
	h := holder{a.t, a.t.TempDir()}
	h.trust(a)
	h.refuse(a)
	h.show(a, name)
	return h
}

func (a authority) client(user string) holder {
	a.t.Helper()
	a.cert("client", user)
	h := holder{a.t, a.t.TempDir()}
	h.trust(a)
	h.show(a, "client-"+user)
	return h
}

func (h holder) ca() string   { return filepath.Join(h.dir, "ca.crt") }
func (h holder) cert() string { return filepath.Join(h.dir, "own.crt") }
func (h holder) key() string  { return filepath.Join(h.dir, "own.key") }
func (h holder) crl() string  { return filepath.Join(h.dir, "ca.crl") }

// trust replaces the bundle by these authorities.
func (h holder) trust(authorities ...authority) {
	h.t.Helper()
	var files []string
	for _, a := range authorities {
		files = append(files, a.file("ca.crt"))
	}
	h.write(h.ca(), files...)
}

// refuse replaces the list of what an authority revoked.
func (h holder) refuse(a authority) {
	h.t.Helper()
	h.write(h.crl(), a.file("ca.crl"))
}

// show replaces the certificate and its key.
func (h holder) show(a authority, name string) {
	h.t.Helper()
	h.write(h.cert(), a.file(name+".crt"))
	h.write(h.key(), a.file(name+".key"))
}

// write does what `cat FROM... >TO` does: for a moment the file is empty.
func (h holder) write(to string, from ...string) {
	h.t.Helper()
	var text []byte
	for _, name := range from {
		part, err := os.ReadFile(name)
		if err != nil {
			h.t.Fatal(err)
		}
		text = append(text, part...)
	}
	if err := os.WriteFile(to, text, 0o600); err != nil {
		h.t.Fatal(err)
	}
}

// flags are those that `quorumctl cert member` prints.
func (h holder) flags() []string {
	return []string{
		"--cert-file=" + h.cert(), "--key-file=" + h.key(), "--trusted-ca-file=" + h.ca(), "--client-cert-auth",
		"--client-crl-file=" + h.crl(), "--peer-crl-file=" + h.crl(),
		"--peer-cert-file=" + h.cert(), "--peer-key-file=" + h.key(), "--peer-trusted-ca-file=" + h.ca(), "--peer-client-cert-auth",
	}
}

// clientFlags are those that `quorumctl cert client` prints. etcdctl has them as well.
func (h holder) clientFlags() []string {
	return []string{"--cacert", h.ca(), "--cert", h.cert(), "--key", h.key()}
}

// config is that of a Go program that reads its files for each connection. While one of them is being replaced, what it read before
// counts.
func (h holder) config() *tls.Config {
	var mu sync.Mutex
	var pair *tls.Certificate
	var pool *x509.CertPool
	read := func() (*tls.Certificate, *x509.CertPool) {
		mu.Lock()
		defer mu.Unlock()
		if p, err := tls.LoadX509KeyPair(h.cert(), h.key()); err == nil {
			pair = &p
		}
		text, _ := os.ReadFile(h.ca())
		if p := x509.NewCertPool(); p.AppendCertsFromPEM(text) {
			pool = p
		}
		return pair, pool
	}
	read()
	return &tls.Config{
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			p, _ := read()
			return p, nil
		},
		InsecureSkipVerify: true, // VerifyConnection does it, with the authorities of now
		VerifyConnection: func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return errors.New("the server shows no certificate")
			}
			_, roots := read()
			_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, DNSName: "127.0.0.1"})
			return err
		},
	}
}
