package certs

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
)

// contents is what a file holds.
type contents struct {
	pemfile.Content
	others []other
}

// other is something in a file that a member cannot use.
type other struct {
	kind   string // with its article
	advice string // what makes something useful of it
}

// others are the labels of PEM blocks that people take for a certificate or a key.
var others = map[string]other{
	"OPENSSH PRIVATE KEY": {"an OpenSSH key", "use the private key that was created with the certificate"},
	"PUBLIC KEY":          {"a public key", "use the file with the private key"},
	"PKCS7":               {"a PKCS #7 archive", "extract the certificates with openssl pkcs7 -print_certs"},
	"TRUSTED CERTIFICATE": {"a certificate in OpenSSL's TRUSTED CERTIFICATE format", "convert it with openssl x509 -in OLD -out NEW"},
}

var (
	request = other{"a certificate request", "have a CA issue a certificate from the request"}
	locked  = other{"a password-protected key", "remove the password with openssl pkey -in OLD -out NEW"}
	// openssl makes these unless its configuration says more.
	version1 = other{"a version 1 revocation list", "openssl ca writes version 2 if its configuration has a crlnumber"}
	archive  = other{"a PKCS #12 archive", "extract the certificate and key with openssl pkcs12 -nodes -in OLD -out NEW"}
)

var errDamaged = errors.New("is corrupt or truncated")

// parse reads a whole file: one that is being written, or has a block that cannot be read, is an error. Errors continue a
// sentence that begins with the file's name.
func parse(data []byte) (contents, error) {
	var c contents
	if len(bytes.TrimSpace(data)) == 0 {
		return c, errors.New("is empty")
	}
	text := pemfile.Clean(data)
	begun := bytes.Count(text, []byte("-----BEGIN "))
	if begun == 0 {
		if _, err := pemfile.Parse(text); errors.Is(err, pemfile.ErrArchive) {
			c.others = append(c.others, archive)
			return c, nil
		}
		return c, errors.New("contains no certificate, key or revocation list")
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		begun--
		if err := c.add(block); err != nil {
			return c, err
		}
	}
	if begun != 0 { // pem.Decode passes over what it cannot read
		return c, errDamaged
	}
	return c, nil
}

func (c *contents) add(block *pem.Block) error {
	if o, ok := others[block.Type]; ok {
		c.others = append(c.others, o)
		return nil
	}
	one, err := pemfile.Parse(pem.EncodeToMemory(block))
	switch {
	case errors.Is(err, pemfile.ErrLocked):
		c.others = append(c.others, locked)
		return nil
	case errors.Is(err, pemfile.ErrNothing): // parameters of a key, and the like
		return nil
	case err != nil && strings.Contains(err.Error(), "unsupported crl version"):
		c.others = append(c.others, version1)
		return nil
	case err != nil:
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	if len(one.Requests) > 0 {
		c.others = append(c.others, request)
	}
	c.Certificates = append(c.Certificates, one.Certificates...)
	c.Keys = append(c.Keys, one.Keys...)
	c.Lists = append(c.Lists, one.Lists...)
	return nil
}

// String says what a file holds: "a certificate and a private key".
func (c contents) String() string {
	var found []string
	for _, part := range []struct {
		n    int
		kind string
	}{{len(c.Certificates), "certificate"}, {len(c.Keys), "private key"}, {len(c.Lists), "revocation list"}} {
		switch {
		case part.n == 1:
			found = append(found, "a "+part.kind)
		case part.n > 1:
			found = append(found, fmt.Sprintf("%d %ss", part.n, part.kind))
		}
	}
	for _, o := range c.others {
		found = append(found, o.kind)
	}
	if len(found) == 0 {
		return "neither certificate nor key"
	}
	return strings.Join(found, " and ")
}
