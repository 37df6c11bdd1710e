package connection

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// security is what the flags for TLS ask for.
type security struct {
	config  *tls.Config // nil to use TLS only where an endpoint says so
	trusted []string    // names of the authorities of --cacert
}

const unreadable = "--cert, --key and --cacert must be readable PEM files, and --key must match --cert"

// loadTLS understands the flags as the client library does, and has its words for what is wrong. But it also reads files that are
// not saved as plain PEM.
func loadTLS(flags *clientv3.SecureConfig) (security, *exit.Error) {
	var s security
	if flags == nil {
		return s, nil
	}
	if flags.Cert != "" || flags.Key != "" || flags.Cacert != "" || flags.ServerName != "" || flags.InsecureSkipVerify ||
		!flags.InsecureTransport {
		s.config = &tls.Config{ServerName: flags.ServerName, InsecureSkipVerify: flags.InsecureSkipVerify}
	}
	if flags.Cert != "" || flags.Key != "" {
		if _, err := loadPair(flags.Cert, flags.Key); err != nil {
			return s, exit.Errorf(exit.BadArgs, "%w", err).Hint("%s", pairHint(flags.Cert, flags.Key))
		}
		// Read anew for each connection: a watch may run longer than its certificate is valid.
		s.config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return loadPair(flags.Cert, flags.Key)
		}
	}
	if flags.Cacert == "" {
		return s, nil
	}
	text, err := pemfile.Read(flags.Cacert)
	if err != nil {
		return s, exit.Errorf(exit.BadArgs, "%w", err).Hint(unreadable)
	}
	c, err := pemfile.Parse(text)
	switch {
	case errors.Is(err, pemfile.ErrDamaged) && len(c.Certificates) > 0:
		err = nil // the right one may be among those that are left, as etcdctl hopes
	case err == nil && len(c.Certificates) == 0:
		err = errors.New("the file contains no certificate")
	}
	if err != nil {
		return s, exit.Errorf(exit.BadArgs, "--cacert %s: %w", flags.Cacert, err).
			Hint("to inspect the file: quorumctl cert show %s", shellword.Quote(flags.Cacert))
	}
	s.config.RootCAs = c.Pool()
	for _, ca := range c.Certificates {
		s.trusted = append(s.trusted, issue.Name(ca.Subject))
	}
	return s, nil
}

func loadPair(certFile, keyFile string) (*tls.Certificate, error) {
	if certFile == "" || keyFile == "" {
		return nil, fmt.Errorf("KeyFile and CertFile must both be present[key: %v, cert: %v]", keyFile, certFile)
	}
	cert, err := pemfile.Read(certFile)
	if err != nil {
		return nil, err
	}
	key, err := pemfile.Read(keyFile)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	return &pair, err
}

// pairHint says what to do about files that are no certificate and its key.
func pairHint(certFile, keyFile string) string {
	cert, certErr := pemfile.Open(certFile)
	key, keyErr := pemfile.Open(keyFile)
	switch {
	case certFile == "" || keyFile == "":
		return "--cert and --key must be used together. If one file contains both the certificate and its key, pass it to both flags"
	case certErr == nil && keyErr == nil && len(cert.Certificates) == 0 && len(key.Keys) == 0:
		return "--cert contains a key and --key contains a certificate; swap them"
	}
	if missing := new(fs.PathError); errors.As(certErr, &missing) || errors.As(keyErr, &missing) {
		return unreadable
	}
	return fmt.Sprintf("--cert takes a certificate and --key its private key; to inspect the files: quorumctl cert show %s %s",
		shellword.Quote(certFile), shellword.Quote(keyFile))
}
