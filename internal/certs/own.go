package certs

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
)

// The checks in this file predict whether clients and peers accept one of this member's own certificates.

// checkValidity checks the validity period of the certificate and its intermediate CAs.
func (s *Side) checkValidity(n *set, id identity) error {
	path, _ := n.path(id.chain)
	for _, cert := range path {
		if v := validity(cert, time.Now()); v != "" {
			return fmt.Errorf("%s %s", id.name(cert), v)
		}
	}
	return nil
}

// checkIssuer catches a CA rotation in the wrong order. It applies only to files that peers use: otherwise the CA file verifies clients,
// and says nothing about the CAs that those clients trust.
func (s *Side) checkIssuer(n *set, id identity) error {
	path, ca := n.path(id.chain)
	if s.port != Peers && !s.policy.SharedWithPeers || n.pool == nil || ca != nil {
		return nil
	}
	return fmt.Errorf("%s was issued by %s, but %s has only %s: to rotate the CA, first give all members and clients a CA file with "+
		"both CAs, then new certificates, and then a CA file with only the new CA%s",
		id.file, some([]string{issue.Name(id.leaf().Issuer)}), s.files[caRole], titles(n.bundle), n.intermediateHint(path))
}

// checkUsage checks that the serving certificate may be used by a server.
func (s *Side) checkUsage(n *set, id identity) error {
	if id.file != n.own.file || forServing(id.leaf()) {
		return nil
	}
	return fmt.Errorf("%s is not valid for server authentication: use a certificate with the extended key "+
		"usage serverAuth", id.name(id.leaf()))
}

func forServing(c *x509.Certificate) bool {
	return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 ||
		slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// checkHosts checks that the serving certificate is valid for at least one advertised host.
func (s *Side) checkHosts(n *set, id identity) error {
	hosts := slices.DeleteFunc(slices.Clone(s.policy.Hosts), unspecified)
	if id.file != n.own.file || s.policy.SelfSigned || len(hosts) == 0 ||
		slices.ContainsFunc(hosts, func(h string) bool { return id.leaf().VerifyHostname(h) == nil }) {
		return nil
	}
	flag := "--advertise-client-urls"
	if s.port == Peers {
		flag = "--initial-advertise-peer-urls"
	}
	return fmt.Errorf("%s is not valid for %s of %s: add the host to the certificate, or correct the URL and restart the member",
		id.name(id.leaf()), some(hosts), flag)
}

// checkPeers applies this member's own rules for peers to the certificate.
func (s *Side) checkPeers(n *set, id identity) error {
	if s.port != Peers || n.pool == nil {
		return nil
	}
	err := s.acceptMember(n, id.chain)
	switch {
	case err == nil:
		return nil
	case s.autoTLSConflict(n) != nil:
		return s.autoTLSConflict(n)
	case id.file != n.own.file && !forServing(id.leaf()) && !s.restricted():
		names := slices.Compact([]string{n.own.leaf().Subject.CommonName, id.leaf().Subject.CommonName})
		err = fmt.Errorf("%w (here %s)", err, some(names))
	}
	return fmt.Errorf("other members with the same settings would reject %s: %w", id.file, err)
}

// checkCipherSuites checks that a TLS 1.2 handshake is possible with the key of the serving certificate.
func (s *Side) checkCipherSuites(n *set) error {
	kind := "RSA"
	switch n.own.leaf().PublicKey.(type) {
	case *ecdsa.PublicKey, ed25519.PublicKey:
		kind = "ECDSA"
	}
	usable := func(id uint16) bool { return strings.Contains(tls.CipherSuiteName(id), "_"+kind+"_WITH_") }
	if len(s.policy.CipherSuites) == 0 || slices.ContainsFunc(s.policy.CipherSuites, usable) {
		return nil
	}
	return fmt.Errorf("--cipher-suites has no suite for the %s key of %s, so every TLS 1.2 handshake fails: add TLS_ECDHE_%s_WITH_AES_128_GCM_SHA256",
		n.own.leaf().PublicKeyAlgorithm, n.own.file, kind)
}

// Rejection returns the reason why peers with the same settings would reject this member's certificates, or nil.
func (s *Side) Rejection() error {
	n := s.current.Load()
	for _, id := range n.identities() {
		if err := cmp.Or(s.checkValidity(n, id), s.checkUsage(n, id), s.checkPeers(n, id)); err != nil && n.pool != nil {
			return err
		}
	}
	return nil
}

// AutoTLSConflict returns an error if this member's self-signed certificate cannot pass its own CA file, so that no peer with the same
// settings accepts it.
func (s *Side) AutoTLSConflict() error { return s.autoTLSConflict(s.current.Load()) }

func (s *Side) autoTLSConflict(n *set) error {
	pinned := slices.ContainsFunc(n.bundle, func(a *x509.Certificate) bool { return a.Subject.CommonName == selfSignedName })
	if s.port != Peers || !s.policy.SelfSigned || n.pool == nil || n.dial.file != n.own.file || pinned {
		return nil
	}
	return fmt.Errorf("--peer-auto-tls conflicts with %s: members would refuse each other's self-signed certificates. To authenticate "+
		"peers, replace --peer-auto-tls with --peer-cert-file and --peer-key-file (quorumctl cert creates them). To only encrypt, as "+
		"etcd does with these flags, remove --peer-trusted-ca-file and --peer-client-cert-auth", s.files[caRole])
}
