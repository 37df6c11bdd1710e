// Package mtls issues the certificates of a test cluster that has mutual TLS on both ports.
package mtls

import (
	"crypto/tls"
	"crypto/x509"
	"testing"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// CA is a certificate authority that lasts until the test ends.
type CA struct {
	t      testing.TB
	folder issue.Folder
	roots  *x509.CertPool
}

// NewCA creates a CA in a temporary directory.
func NewCA(t testing.TB) *CA {
	ca := &CA{t: t, folder: issue.Folder{Dir: t.TempDir()}, roots: x509.NewCertPool()}
	root, err := ca.folder.Init()
	testkit.Must(t, err)
	ca.roots.AddCert(root.Cert)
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
