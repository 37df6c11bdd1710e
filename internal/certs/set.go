package certs

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
)

// set is what one state of the files gives. It never changes.
type set struct {
	data [roles][]byte // of the files
	own  identity
	dial identity // own, unless it has files of its own

	bundle []*x509.Certificate // the authorities of the CA file
	pool   *x509.CertPool      // the same; nil without that file
	// main is the authority whose end matters most: it signed this member's certificate. If none did, as with a certificate from a
	// public authority, all clients are shut out when the last one ends. nil without a CA file.
	main    *x509.Certificate
	crl     crlFile
	revoked revocations
	server  *tls.Config
}

// identity is a certificate with its key, and where it comes from.
type identity struct {
	file *file
	tls  tls.Certificate
	// chain has the certificate first, and then those that lead to its authority, as far as the file has them.
	chain []*x509.Certificate
}

func (id identity) leaf() *x509.Certificate { return id.chain[0] }

// identities returns own, and dial if it has files of its own.
func (n *set) identities() []identity {
	if n.dial.file == n.own.file {
		return []identity{n.own}
	}
	return []identity{n.own, n.dial}
}

// newSet parses the certificates, keys and CAs. withCRL completes the set.
func (s *Side) newSet(data [roles][]byte) (*set, error) {
	n, err := &set{data: data}, error(nil)
	if n.own, err = newIdentity(s.files[certRole], s.files[keyRole]); err != nil {
		return nil, err
	}
	n.dial = n.own
	if s.files[clientCertRole].given() {
		if n.dial, err = newIdentity(s.files[clientCertRole], s.files[clientKeyRole]); err != nil {
			return nil, err
		}
	}
	if ca := s.files[caRole]; ca.given() {
		c, err := ca.parse()
		if err != nil {
			return nil, err
		}
		if len(c.Certificates) == 0 {
			return nil, ca.lacks("a CA certificate", c)
		}
		n.bundle, n.pool = c.Certificates, c.Pool()
		if n.main = n.authority(n.own.chain); n.main == nil {
			n.main = slices.MaxFunc(n.bundle, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		}
	}
	return n, nil
}

// withCRL returns a copy of n that enforces lists. old is the set that the copy will replace.
func (s *Side) withCRL(n set, crl crlFile, lists []*x509.RevocationList, old *set) *set {
	n.crl = crl
	n.revoked = newRevocations(lists, n.bundle, slices.Concat(n.own.chain, n.dial.chain, old.revoked.issuers))
	n.server = s.serverConfig(&n)
	return &n
}

// newIdentity finds the certificate of a file to which the key belongs.
func newIdentity(certFile, keyFile *file) (identity, error) {
	inCert, err := certFile.parse()
	if err != nil {
		return identity{}, err
	}
	if len(inCert.Certificates) == 0 {
		return identity{}, certFile.lacks("a certificate", inCert)
	}
	inKey := inCert
	switch {
	case keyFile.given():
		if inKey, err = keyFile.parse(); err != nil {
			return identity{}, err
		}
		if len(inKey.Keys) == 0 {
			return identity{}, keyFile.lacks("a private key", inKey)
		}
	case len(inCert.Keys) == 0:
		return identity{}, fmt.Errorf("%s contains no private key: specify the key file with %s", certFile, keyFile.flag)
	default:
		keyFile = certFile
	}
	for i, cert := range inCert.Certificates {
		for _, key := range inKey.Keys {
			if pemfile.Belongs(key, cert.PublicKey) {
				return identityOf(certFile, key, slices.Concat(inCert.Certificates[i:], inCert.Certificates[:i])), nil
			}
		}
	}
	return identity{}, fmt.Errorf("%s does not match %s (%s): use the private key that was created with the certificate",
		keyFile, certFile, made(inCert.Certificates[0]))
}

func identityOf(f *file, key crypto.Signer, chain []*x509.Certificate) identity {
	id := identity{file: f, chain: chain, tls: tls.Certificate{PrivateKey: key, Leaf: chain[0]}}
	for _, c := range chain {
		id.tls.Certificate = append(id.tls.Certificate, c.Raw)
	}
	return id
}

// authority returns the authority of the bundle to which a chain leads, and nil if there is none. Of several, which happens
// when one is renewed with the same key, it is the one that ends last.
func (n *set) authority(chain []*x509.Certificate) *x509.Certificate {
	_, ca := n.path(chain)
	return ca
}

// path returns the leaf and the intermediate CAs of chain that a verifier needs, and the CA of the bundle that they lead to, if any.
func (n *set) path(chain []*x509.Certificate) (path []*x509.Certificate, ca *x509.Certificate) {
	for cert := chain[0]; cert != nil; {
		path = append(path, cert)
		if ca = endsLast(n.bundle, func(a *x509.Certificate) bool { return signed(a, cert) || a.Equal(cert) }); ca != nil {
			break
		}
		cert = endsLast(chain, func(a *x509.Certificate) bool { return !slices.Contains(path, a) && signed(a, cert) })
	}
	return path, ca
}

// allowsIntermediates reports whether a trusted CA may sign intermediate CAs.
func (n *set) allowsIntermediates() bool {
	return slices.ContainsFunc(n.bundle, func(a *x509.Certificate) bool { return !a.MaxPathLenZero })
}

func endsLast(certs []*x509.Certificate, matches func(*x509.Certificate) bool) (last *x509.Certificate) {
	for _, c := range certs {
		if matches(c) && (last == nil || c.NotAfter.After(last.NotAfter)) {
			last = c
		}
	}
	return last
}

// name identifies the leaf of id, or one of its intermediate CAs, in messages.
func (id identity) name(cert *x509.Certificate) string {
	if cert == id.leaf() {
		return fmt.Sprintf("%s (%s)", id.file, made(cert))
	}
	return fmt.Sprintf("%s: the intermediate CA %q", id.file, title(cert))
}

func signed(authority, cert *x509.Certificate) bool {
	return bytes.Equal(authority.RawSubject, cert.RawIssuer) && cert.CheckSignatureFrom(authority) == nil
}
