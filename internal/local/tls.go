package local

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"path/filepath"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
)

// user is whose certificate the cluster's own clients show. Where users have permissions, root has all of them.
const user = "root"

// ClientFiles are what a client needs to connect over TLS.
type ClientFiles struct{ CA, Cert, Key string }

// security is TLS between everybody. Without it a cluster has none.
type security struct {
	folder  issue.Folder
	files   ClientFiles
	members map[string]issue.Issued // by name
	client  *tls.Config
}

func newSecurity(dir string) *security {
	return &security{folder: issue.Folder{Dir: filepath.Join(dir, "tls")}}
}

// prepare makes what is missing, and renews what ends soon.
func (s *security) prepare(nodes []*Node) error {
	if _, err := s.folder.Init(); err != nil {
		return fmt.Errorf("create the cluster's CA: %w", err)
	}
	s.members = map[string]issue.Issued{}
	for _, n := range nodes {
		made, err := s.folder.KeepMember(n.Name, []string{host})
		if err != nil {
			return fmt.Errorf("create the certificate of %s: %w", n.Name, err)
		}
		s.members[n.Name] = made
	}
	made, err := s.folder.KeepClient(user)
	if err != nil {
		return fmt.Errorf("create the client certificate: %w", err)
	}
	s.files = ClientFiles{CA: s.folder.CAFile(), Cert: made.CertFile, Key: made.KeyFile}
	ca, err := pemfile.Open(s.files.CA)
	if err != nil {
		return err
	}
	pair, err := tls.LoadX509KeyPair(s.files.Cert, s.files.Key)
	if err != nil {
		return err
	}
	s.client = &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{pair}}
	return nil
}

// settings are those with which a node serves clients and peers that have a certificate, and nobody else.
func (s *security) settings(node string) []setting {
	own, ca, crl := s.members[node], s.folder.CAFile(), s.folder.CRLFile()
	return []setting{
		{"cert-file", own.CertFile}, {"key-file", own.KeyFile}, {"trusted-ca-file", ca}, {"client-cert-auth", "true"},
		{"peer-cert-file", own.CertFile}, {"peer-key-file", own.KeyFile}, {"peer-trusted-ca-file", ca}, {"peer-client-cert-auth", "true"},
		{"client-crl-file", crl}, {"peer-crl-file", crl},
	}
}

// ClientFiles are the files for clients, once WriteFiles has made them; false without TLS.
func (c *Cluster) ClientFiles() (ClientFiles, bool) {
	if c.security == nil {
		return ClientFiles{}, false
	}
	return c.security.files, true
}

// ClientTLS is with what clients connect, nil without TLS. It is known once WriteFiles has made the certificates.
func (c *Cluster) ClientTLS() *tls.Config {
	if c.security == nil {
		return nil
	}
	return c.security.client.Clone()
}

// httpClient asks nodes for their health.
func (c *Cluster) httpClient() *http.Client {
	if c.security == nil {
		return http.DefaultClient
	}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: c.ClientTLS(), DisableKeepAlives: true}}
}

// scheme begins the URLs of the cluster.
func (c *Cluster) scheme() string {
	if c.security == nil {
		return "http://"
	}
	return "https://"
}
