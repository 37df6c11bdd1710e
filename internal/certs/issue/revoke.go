package issue

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"

	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
)

// Errors of Revoke.
var (
	ErrForeign = errors.New("the certificate was not issued by the CA in this directory")
	ErrItself  = errors.New("a CA cannot revoke its own certificate")
)

// CRLFile lists what was revoked. It is DER, which etcd wants, too.
func (f Folder) CRLFile() string { return f.file("ca.crl") }

func (f Folder) issuedFile(cert *x509.Certificate) string {
	return f.file(filepath.Join("issued", fmt.Sprintf("%x.crt", cert.SerialNumber)))
}

// Revoke adds a certificate to the list, and all others of the same key: those that it renewed may still be valid. It returns how
// many are new on the list.
func (f Folder) Revoke(cert *x509.Certificate) (int, error) {
	ca, err := f.validAuthority()
	if err != nil {
		return 0, err
	}
	if cert.Equal(ca.cert) {
		return 0, ErrItself
	}
	if cert.CheckSignatureFrom(ca.cert) != nil {
		return 0, ErrForeign
	}
	list, err := f.revoked()
	if err != nil {
		return 0, err
	}
	all, err := f.issuedTo(cert.PublicKey)
	if err != nil {
		return 0, err
	}
	before := len(list.RevokedCertificateEntries)
	for _, c := range append(all, cert) {
		if !Lists(list, c) {
			list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
				x509.RevocationListEntry{SerialNumber: c.SerialNumber, RevocationTime: f.now()})
		}
	}
	added := len(list.RevokedCertificateEntries) - before
	if added == 0 {
		return 0, nil
	}
	return added, f.writeList(ca, list)
}

// writeList signs what list has, as the next one.
func (f Folder) writeList(ca authority, list *x509.RevocationList) error {
	der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number:                    new(big.Int).Add(list.Number, big.NewInt(1)),
		ThisUpdate:                f.now().Add(-clocksDiffer),
		NextUpdate:                ca.cert.NotAfter,
		RevokedCertificateEntries: list.RevokedCertificateEntries,
	}, ca.cert, ca.key)
	if err != nil {
		return err
	}
	return f.write(f.CRLFile(), publicMode, der)
}

// revoked returns the present list, or an empty one.
func (f Folder) revoked() (*x509.RevocationList, error) {
	c, err := readFile(f.CRLFile())
	if err != nil {
		return nil, err
	}
	if c == nil {
		return &x509.RevocationList{Number: new(big.Int)}, nil
	}
	if len(c.Lists) == 0 {
		return nil, fmt.Errorf("%s contains no certificate revocation list (CRL)", f.CRLFile())
	}
	if list := c.Lists[0]; list.Number == nil { // as old versions of OpenSSL write it
		list.Number = new(big.Int)
	}
	return c.Lists[0], nil
}

// Lists says whether a list has a certificate of its authority.
func Lists(list *x509.RevocationList, cert *x509.Certificate) bool {
	return slices.ContainsFunc(list.RevokedCertificateEntries, func(e x509.RevocationListEntry) bool {
		return e.SerialNumber.Cmp(cert.SerialNumber) == 0
	})
}

// isRevoked says whether a certificate of a key was revoked: old, if there is one, or another that was made here.
func (f Folder) isRevoked(key crypto.PublicKey, old *x509.Certificate) (bool, error) {
	list, err := f.revoked()
	if err != nil {
		return false, err
	}
	if old != nil && Lists(list, old) {
		return true, nil
	}
	all, err := f.issuedTo(key)
	return slices.ContainsFunc(all, func(c *x509.Certificate) bool { return Lists(list, c) }), err
}

func (f Folder) issuedTo(key crypto.PublicKey) ([]*x509.Certificate, error) {
	return f.issued(func(c *x509.Certificate) bool { return pemfile.SameKey(c.PublicKey, key) })
}

// issued returns those certificates of all that were made that are such.
func (f Folder) issued(such func(*x509.Certificate) bool) ([]*x509.Certificate, error) {
	dir := f.file("issued")
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var all []*x509.Certificate
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".crt" {
			continue
		}
		cert, err := readCertificate(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		if cert != nil && such(cert) {
			all = append(all, cert)
		}
	}
	return all, nil
}
