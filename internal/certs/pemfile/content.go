package pemfile

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// Content is what a file has, each kind in the order of the file.
type Content struct {
	Certificates []*x509.Certificate
	Keys         []crypto.Signer
	Lists        []*x509.RevocationList
	Requests     []*x509.CertificateRequest
}

// Errors of Parse.
var (
	ErrNothing = errors.New("the file contains no certificate, key, revocation list or certificate request")
	ErrDamaged = errors.New("part of the file is corrupt or truncated")     // the rest is returned
	ErrLocked  = errors.New("the key is password-protected")                // `openssl pkey` unlocks it
	ErrArchive = errors.New("the file is a PKCS#12 archive (.p12 or .pfx)") // `openssl pkcs12` takes it apart
)

// Open reads a file and says what it has.
func Open(name string) (Content, error) {
	text, err := Read(name)
	if err != nil {
		return Content{}, err
	}
	return Parse(text)
}

// Parse says what the result of Read or Clean has. It skips blocks of other kinds, such as public keys and parameters.
func Parse(text []byte) (Content, error) {
	var c Content
	if isArchive(text) {
		return c, ErrArchive
	}
	found, begun := false, bytes.Count(text, []byte(begin))
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		known, err := c.add(block)
		if err != nil {
			return c, err
		}
		found = found || known
		begun--
	}
	switch {
	case begun > 0: // package pem passes over what it cannot read
		return c, ErrDamaged
	case !found:
		return c, ErrNothing
	}
	return c, nil
}

// Pool returns the certificates as those of authorities to trust.
func (c Content) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	for _, ca := range c.Certificates {
		pool.AddCert(ca)
	}
	return pool
}

func (c *Content) add(block *pem.Block) (known bool, err error) {
	switch {
	case block.Type == Certificate:
		return true, add(&c.Certificates, block, x509.ParseCertificate)
	case strings.HasSuffix(block.Type, PrivateKey):
		if block.Type == "ENCRYPTED "+PrivateKey || block.Headers["DEK-Info"] != "" {
			return true, ErrLocked
		}
		return true, add(&c.Keys, block, parseKey)
	case block.Type == RevocationList:
		return true, add(&c.Lists, block, x509.ParseRevocationList)
	case block.Type == Request, block.Type == "NEW "+Request:
		return true, add(&c.Requests, block, x509.ParseCertificateRequest)
	}
	return false, nil
}

func add[T any](to *[]T, block *pem.Block, parse func([]byte) (T, error)) error {
	one, err := parse(block.Bytes)
	if err != nil {
		return fmt.Errorf("%s: %w", strings.ToLower(block.Type), err)
	}
	*to = append(*to, one)
	return nil
}

func parseKey(der []byte) (crypto.Signer, error) {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, errors.New("the key type cannot sign, so it cannot be used with a certificate")
	}
	return signer, nil
}

func isArchive(data []byte) bool {
	var archive struct {
		Version int
		Content asn1.RawValue
		MAC     asn1.RawValue `asn1:"optional"`
	}
	_, err := asn1.Unmarshal(data, &archive)
	return err == nil && archive.Version == 3
}

// Belongs says whether a key is that of a certificate or request with this public key.
func Belongs(key crypto.Signer, public crypto.PublicKey) bool { return SameKey(key.Public(), public) }

// SameKey compares public keys.
func SameKey(a, b crypto.PublicKey) bool {
	comparable, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && comparable.Equal(b)
}
