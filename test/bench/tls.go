package main

import (
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// security is TLS between clients and members and among members, all of which need a certificate.
type security struct {
	flags  []string // of every member, in both systems
	client *tls.Config
	// anonymous has a certificate without a common name, as the JSON gateway requires when authentication is enabled.
	anonymous *tls.Config
}

// certificateUser is the common name in the client certificate.
const certificateUser = "bench"

// certificates returns those of all systems that are measured over TLS.
func (b *bench) certificates() *security {
	if b.security == nil {
		s, err := newSecurity(b.h.TempDir())
		if err != nil {
			b.h.Fatalf("make certificates: %v", err)
		}
		b.security = s
	}
	return b.security
}

func newSecurity(dir string) (*security, error) {
	folder := issue.Folder{Dir: dir}
	if _, err := folder.Init(); err != nil {
		return nil, err
	}
	member, err := folder.Member("all", []string{"127.0.0.1"})
	if err != nil {
		return nil, err
	}
	s := &security{}
	if s.client, err = clientTLS(folder, certificateUser); err != nil {
		return nil, err
	}
	if s.anonymous, err = clientTLS(folder, ""); err != nil {
		return nil, err
	}
	for _, side := range []string{"--", "--peer-"} {
		s.flags = append(s.flags, side+"cert-file="+member.CertFile, side+"key-file="+member.KeyFile,
			side+"trusted-ca-file="+folder.CAFile(), side+"client-cert-auth")
	}
	return s, nil
}

func clientTLS(folder issue.Folder, user string) (*tls.Config, error) {
	client, err := folder.Client(user)
	if err != nil {
		return nil, err
	}
	ca, err := pemfile.Open(folder.CAFile())
	if err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(client.CertFile, client.KeyFile)
	if err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{pair}}, nil
}

const httpFlag = "--listen-client-http-urls="

// separateHTTP gives etcd another port for HTTP. Otherwise Go's HTTP server carries its gRPC over TLS, at two to three times
// the cost.
func separateHTTP(h *host) string {
	return fmt.Sprintf("%shttps://127.0.0.1:%d", httpFlag, cluster.ReservePort(h))
}

// httpURL returns where a member serves HTTP.
func httpURL(n *cluster.Node) string {
	for _, arg := range n.Args() {
		if url, found := strings.CutPrefix(arg, httpFlag); found {
			return url
		}
	}
	return n.ClientURL()
}
