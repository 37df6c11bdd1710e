package cert

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"testing"

	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
)

// cfssl and openssl encode the same issuer name differently.
func TestRevokedWithAnotherIssuerEncoding(t *testing.T) {
	issuer, serial := pkix.Name{CommonName: "ca"}, big.NewInt(2)
	list := &x509.RevocationList{
		Issuer: issuer, RawIssuer: []byte("\x13\x02ca"), RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: serial}},
	}
	s := survey{files: []file{{name: "crl", Content: pemfile.Content{Lists: []*x509.RevocationList{list}}}}}
	if s.listWith(&x509.Certificate{Issuer: issuer, RawIssuer: []byte("\x0c\x02ca"), SerialNumber: serial}) != "crl" {
		t.Error("the CRL is not found")
	}
	if s.listWith(&x509.Certificate{Issuer: pkix.Name{CommonName: "other"}, SerialNumber: serial}) != "" {
		t.Error("the CRL of another CA is applied")
	}
}
