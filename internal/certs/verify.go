package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
)

// serverConfig returns the configuration for accepting connections with one set.
func (s *Side) serverConfig(n *set) *tls.Config {
	c := s.baseConfig()
	c.Certificates = []tls.Certificate{n.own.tls}
	c.SessionTicketsDisabled = true
	if n.pool == nil {
		return c
	}
	if s.port == Peers {
		// Go would ask for the usage of a client, which a member need not have.
		c.ClientAuth = tls.RequireAnyClientCert
		c.VerifyConnection = func(state tls.ConnectionState) error { return s.acceptMember(n, state.PeerCertificates) }
		return c
	}
	c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, n.pool
	c.VerifyConnection = func(state tls.ConnectionState) error { return s.acceptAllowed(n, state.PeerCertificates) }
	return c
}

func (s *Side) baseConfig() *tls.Config {
	return &tls.Config{
		MinVersion: max(s.policy.MinVersion, tls.VersionTLS12), MaxVersion: s.policy.MaxVersion, CipherSuites: s.policy.CipherSuites,
		NextProtos: []string{"h2", "http/1.1"},
	}
}

// Dialer returns [Side.Client] as a function, or nil for a nil Side, which has no TLS.
func (s *Side) Dialer() func(host string) *tls.Config {
	if s == nil {
		return nil
	}
	return s.Client
}

// Client returns the configuration for dialling host, a name or an address without port. It may be used for many connections:
// each uses the newest set.
func (s *Side) Client(host string) *tls.Config {
	c := s.baseConfig()
	c.ServerName = host
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &s.current.Load().dial.tls, nil }
	c.InsecureSkipVerify = true // VerifyConnection does it, with the newest authorities, and with errors that say what is missing
	c.VerifyConnection = func(state tls.ConnectionState) error { return s.acceptServer(host, state.PeerCertificates) }
	return c
}

// Accepts says why an open connection would not be accepted any more: a certificate was revoked. Other changes count for new
// connections only.
func (s *Side) Accepts(state tls.ConnectionState) error {
	return s.current.Load().revoked.check(state.PeerCertificates)
}

// acceptServer judges the certificates of a server that was dialled.
func (s *Side) acceptServer(host string, shown []*x509.Certificate) error {
	n := s.current.Load()
	switch {
	case s.policy.SelfSigned:
		return nil
	case host == "":
		return errors.New("the server name is unknown, so the server's certificate cannot be verified")
	}
	if err := s.verify(n, shown, host, x509.ExtKeyUsageServerAuth); err != nil {
		return err
	}
	if s.port == Peers {
		return s.acceptAllowed(n, shown)
	}
	return n.revoked.check(shown)
}

// acceptMember judges the certificates of somebody who dials the port for members.
func (s *Side) acceptMember(n *set, shown []*x509.Certificate) error {
	if s.restricted() {
		if err := s.verify(n, shown, "", x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth); err != nil {
			return err
		}
		return s.acceptAllowed(n, shown)
	}
	if err := s.verify(n, shown, "", x509.ExtKeyUsageServerAuth); err != nil {
		if n.authority(shown) != nil && !forServing(shown[0]) {
			return fmt.Errorf("%w. If it is a member's --peer-client-cert-file, set --peer-cert-allowed-cn on all members to the common names "+
				"of all their peer certificates", err)
		}
		return err
	}
	if leaf := shown[0]; len(issue.Hosts(leaf)) == 0 && !s.policy.AnyName {
		return fmt.Errorf("%s has no host name or IP address, which a member's certificate must have", describe(leaf))
	}
	return n.revoked.check(shown)
}

// acceptAllowed judges certificates that are signed as they should be.
func (s *Side) acceptAllowed(n *set, shown []*x509.Certificate) error {
	leaf := shown[0]
	if s.restricted() && !slices.Contains(s.policy.AllowedCNs, leaf.Subject.CommonName) &&
		!slices.ContainsFunc(s.policy.AllowedHostnames, func(host string) bool { return leaf.VerifyHostname(host) == nil }) {
		return fmt.Errorf("%s is not one that %s allows", describe(leaf), s.allowedFlag())
	}
	return n.revoked.check(shown)
}

// verify looks for a chain from the first certificate to an authority of the bundle. It must be made for one of the usages, and
// for host, unless that is empty.
func (s *Side) verify(n *set, shown []*x509.Certificate, host string, usages ...x509.ExtKeyUsage) error {
	between := x509.NewCertPool()
	for _, c := range shown[1:] {
		between.AddCert(c)
	}
	_, err := shown[0].Verify(x509.VerifyOptions{Roots: n.pool, Intermediates: between, DNSName: host, KeyUsages: usages})
	if err != nil {
		return s.explain(n, shown, "servers", err)
	}
	return nil
}

// Explain makes the error of a failed handshake say more: whose certificate it was, and what was missing.
func (s *Side) Explain(err error) error {
	n := s.current.Load()
	var failed *tls.CertificateVerificationError
	switch {
	case errors.As(err, &failed):
		return s.explain(n, failed.UnverifiedCertificates, "clients", failed.Err)
	case strings.Contains(err.Error(), "remote error: tls: ") && strings.Contains(err.Error(), "certificate"):
		own := describe(n.own.leaf())
		if n.dial.file != n.own.file {
			own += " or " + describe(n.dial.leaf())
		}
		return fmt.Errorf("the remote side rejected %s: %w", own, err)
	case strings.Contains(err.Error(), "local error: tls: bad record MAC"):
		// OpenSSL sends its alert unencrypted when it rejects a certificate in TLS 1.3, and Go cannot decrypt that record.
		return fmt.Errorf("the remote side probably does not trust %s: give it the CA certificate, with --cacert for curl: %w",
			describe(n.own.leaf()), err)
	case strings.Contains(err.Error(), "no cipher suite supported") && s.checkCipherSuites(n) != nil:
		return fmt.Errorf("%w: %w", err, s.checkCipherSuites(n))
	}
	return err
}

// explain translates an error of x509. users are those for whom the certificate should have been made.
func (s *Side) explain(n *set, chain []*x509.Certificate, users string, err error) error {
	var (
		cert    = chain[0]
		unknown x509.UnknownAuthorityError
		invalid x509.CertificateInvalidError
		host    x509.HostnameError
	)
	switch {
	case errors.As(err, &unknown) && n.pool == nil:
		return fmt.Errorf("%s was issued by a CA that this machine does not trust: specify the CA certificate with %s",
			describe(cert), s.files[caRole].flag)
	case errors.As(err, &unknown) && slices.ContainsFunc(n.bundle, func(a *x509.Certificate) bool {
		return bytes.Equal(a.RawSubject, cert.RawIssuer)
	}):
		return fmt.Errorf("%s was not issued by the CA of that name in %s, which has a different key", describe(cert), s.files[caRole])
	case errors.As(err, &unknown):
		return fmt.Errorf("%s was not issued by a CA in %s: %s%s", describe(cert), s.files[caRole], titles(n.bundle),
			n.intermediateHint(chain))
	case errors.As(err, &host):
		return fmt.Errorf("%s is not valid for %s", describe(cert), host.Host)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && !invalid.Cert.Equal(cert):
		return fmt.Errorf("%s is not valid, because the CA %s of its chain %s", describe(cert), some([]string{title(invalid.Cert)}),
			validity(invalid.Cert, time.Now()))
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Errorf("%s: %s", describe(cert), validity(invalid.Cert, time.Now()))
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return fmt.Errorf("%s is not valid for use by %s", describe(cert), users)
	}
	return fmt.Errorf("%s: %w", describe(cert), err)
}

// intermediateHint continues the message about a chain that leads to no trusted CA.
func (n *set) intermediateHint(chain []*x509.Certificate) string {
	last := chain[len(chain)-1]
	if bytes.Equal(last.RawSubject, last.RawIssuer) || !n.allowsIntermediates() {
		return ""
	}
	return fmt.Sprintf(". If %s is an intermediate CA, append its certificate to the certificate file", some([]string{issue.Name(last.Issuer)}))
}
