// Package mtls issues the certificates of a test cluster that has mutual TLS on both ports.
package mtls

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// CA is a certificate authority that lasts until the test ends.
type CA struct {
	t      testing.TB
	folder issue.Folder
	roots  *x509.CertPool
	root   issue.Issued
}

// NewCA creates a CA in a temporary directory.
func NewCA(t testing.TB) *CA {
	ca := &CA{t: t, folder: issue.Folder{Dir: t.TempDir()}, roots: x509.NewCertPool()}
	root, err := ca.folder.Init()
	testkit.Must(t, err)
	ca.roots.AddCert(root.Cert)
	ca.root = root
	return ca
}

// Client issues a client certificate, and returns it as a configuration and as flags of quorumctl.
func (ca *CA) Client(user string) (*tls.Config, []string) {
	client, err := ca.folder.Client(user)
	testkit.Must(ca.t, err)
	certificate, err := tls.LoadX509KeyPair(client.CertFile, client.KeyFile)
	testkit.Must(ca.t, err)
	return &tls.Config{RootCAs: ca.roots, Certificates: []tls.Certificate{certificate}},
		[]string{"--cacert=" + ca.folder.CAFile(), "--cert=" + client.CertFile, "--key=" + client.KeyFile}
}

// Nameless issues a client certificate without a common name, which is the only kind that etcd's gateway accepts with authentication.
func (ca *CA) Nameless() *tls.Config {
	signer, err := tls.LoadX509KeyPair(ca.root.CertFile, ca.root.KeyFile)
	testkit.Must(ca.t, err)
	public, key, err := ed25519.GenerateKey(nil)
	testkit.Must(ca.t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{Organization: []string{"gateway clients"}}, NotBefore: ca.root.Cert.NotBefore, NotAfter: ca.root.Cert.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.root.Cert, public, signer.PrivateKey)
	testkit.Must(ca.t, err)
	return &tls.Config{RootCAs: ca.roots, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
}

// MemberFlags issues a member's certificate, and returns the server flags that use it and make logins cheap.
func (ca *CA) MemberFlags(name string, addresses ...string) []string {
	member, err := ca.folder.Member(name, addresses)
	testkit.Must(ca.t, err)
	flags := []string{"--bcrypt-cost=4"}
	for _, port := range []string{"--", "--peer-"} {
		flags = append(flags, port+"cert-file="+member.CertFile, port+"key-file="+member.KeyFile, port+"trusted-ca-file="+ca.folder.CAFile(),
			port+"client-cert-auth=true")
	}
	return flags
}
