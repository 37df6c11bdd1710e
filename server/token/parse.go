package token

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"strings"

	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
)

// Errors of files continue a sentence that begins with the file's name.
var (
	errCutOff    = errors.New("is corrupt or truncated")
	errNoPublic  = errors.New("contains no public key in PEM format: create one with openssl pkey -in PRIVATE -pubout")
	errIsPrivate = errors.New("contains a private key: extract the public key with openssl pkey -in PRIVATE -pubout")
	errNoPrivate = errors.New("has no private key")
	errLocked    = errors.New("contains a password-protected key: remove the password with openssl pkey -in OLD -out NEW")
)

// parsePublic returns the keys of a file with public keys, certificates, or both.
func parsePublic(data []byte) (found []crypto.PublicKey, err error) {
	text := pemfile.Clean(data)
	begun := bytes.Count(text, []byte("-----BEGIN "))
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		begun--
		switch {
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			return nil, errIsPrivate
		case strings.HasSuffix(block.Type, "PARAMETERS"):
			continue
		}
		key, err := parsePublicKey(block.Bytes)
		if err != nil {
			return nil, errCutOff
		}
		found = append(found, key)
	}
	switch {
	case begun != 0: // pem.Decode passes over what it cannot read
		return nil, errCutOff
	case len(found) == 0:
		return nil, errNoPublic
	}
	return found, nil
}

// parsePublicKey goes by the content, as etcd does: some tools write the wrong label.
func parsePublicKey(der []byte) (crypto.PublicKey, error) {
	if key, err := x509.ParsePKIXPublicKey(der); err == nil {
		return key, nil
	}
	if cert, err := x509.ParseCertificate(der); err == nil {
		return cert.PublicKey, nil
	}
	return x509.ParsePKCS1PublicKey(der)
}

// parsePrivate returns the first key of a file.
func parsePrivate(data []byte) (crypto.Signer, error) {
	c, err := pemfile.Parse(pemfile.Clean(data))
	switch {
	case errors.Is(err, pemfile.ErrLocked):
		return nil, errLocked
	case errors.Is(err, pemfile.ErrNothing), errors.Is(err, pemfile.ErrArchive), err == nil && len(c.Keys) == 0:
		return nil, errNoPrivate
	case err != nil:
		return nil, errCutOff
	}
	return c.Keys[0], nil
}
