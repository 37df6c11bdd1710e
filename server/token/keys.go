package token

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
	"github.com/quorumkv/quorumkv/internal/env"
)

// methods are the values of sign-method, as in etcd.
var methods = []string{
	"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA", "HS256", "HS384", "HS512",
}

// secret reports whether a method signs and checks with the same key.
func secret(method string) bool { return strings.HasPrefix(method, "HS") }

// keyFor names the keys that a method takes, as kindOf does.
func keyFor(method string) string {
	switch method {
	case "ES256":
		return "ECDSA on P-256"
	case "ES384":
		return "ECDSA on P-384"
	case "ES512":
		return "ECDSA on P-521"
	case "EdDSA":
		return "Ed25519"
	}
	return "RSA"
}

func kindOf(key crypto.PublicKey) string {
	switch k := key.(type) {
	case *rsa.PublicKey:
		if bits := k.N.BitLen(); bits < 1024 { // which package rsa refuses to use
			return fmt.Sprintf("RSA with only %d bits", bits)
		}
		return "RSA"
	case *ecdsa.PublicKey:
		return "ECDSA on " + k.Curve.Params().Name
	case ed25519.PublicKey:
		return "Ed25519"
	}
	return fmt.Sprintf("of the type %T", key)
}

// keyFiles are the contents of the files that hold keys.
type keyFiles struct{ public, private []byte }

func (s *Settings) readFiles() (f keyFiles, err error) {
	if f.public, err = readFile(optPublicKey, s.publicKey); err != nil {
		return f, err
	}
	f.private, err = readFile(optPrivateKey, s.privateKey)
	return f, err
}

func readFile(option, path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	info, err := os.Stat(path)
	if failed, ok := errors.AsType[*fs.PathError](err); ok && !looksLikePath(path) {
		return nil, fmt.Errorf("%s must be the path of a file: %w (the value is not shown, because it may be the key itself)", option, failed.Err)
	}
	if err == nil && !info.Mode().IsRegular() { // reading a pipe could take for ever
		return nil, fmt.Errorf("%s %s is a directory or a device, not a file", option, path)
	}
	var data []byte
	if err == nil {
		data, err = os.ReadFile(path)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s %s does not exist", option, path)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("%s %s is not readable by the user of this process", option, path)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", option, err)
	case len(data) == 0:
		return nil, fmt.Errorf("%s %s is empty", option, path)
	}
	env.SyncConfig(path)
	return data, nil
}

// looksLikePath distinguishes the path of a missing file from a key or an HMAC secret that was given in its place.
func looksLikePath(path string) bool {
	_, err := os.Stat(filepath.Dir(path))
	return err == nil && filepath.Dir(path) != "." || slices.Contains([]string{".pem", ".key", ".pub"}, filepath.Ext(path))
}

// sum tells one state of the files from another.
func (f keyFiles) sum() [sha256.Size]byte {
	public := sha256.Sum256(f.public)
	return sha256.Sum256(append(public[:], f.private...))
}

// keys are what one state of the files gives. They never change. Functions keep them out of whatever prints this.
type keys struct {
	sum    [sha256.Size]byte
	sign   func(jwt.Claims) (string, error) // nil on a member that only checks tokens
	verify jwt.Keyfunc
	seen   *memory[finding]
}

func (s *Settings) newKeys(f keyFiles, clock Clock) (*keys, error) {
	k := &keys{sum: f.sum(), seen: newMemory[finding](clock, defaultTTL)}
	method := jwt.GetSigningMethod(s.method)
	if secret(s.method) {
		k.sign = signer(method, f.private) // with the line end, if there is one, as in etcd
		k.verify = func(*jwt.Token) (any, error) { return f.private, nil }
		return k, nil
	}
	var public []jwt.VerificationKey
	if s.publicKey != "" {
		found, err := parsePublic(f.public)
		if err != nil {
			return nil, fmt.Errorf("%s %s %w", optPublicKey, s.publicKey, err)
		}
		for _, key := range found {
			if err := s.fits(key); err != nil {
				return nil, fmt.Errorf("%s %s: %w", optPublicKey, s.publicKey, err)
			}
			public = append(public, key)
		}
	}
	if s.privateKey != "" {
		private, err := parsePrivate(f.private)
		if err != nil {
			return nil, fmt.Errorf("%s %s %w", optPrivateKey, s.privateKey, err)
		}
		if err := s.fits(private.Public()); err != nil {
			return nil, fmt.Errorf("%s %s: %w", optPrivateKey, s.privateKey, err)
		}
		if public == nil {
			public = append(public, private.Public())
		} else if !slices.ContainsFunc(public, func(p jwt.VerificationKey) bool { return pemfile.Belongs(private, p) }) {
			return nil, fmt.Errorf("%s %s does not match any key in %s %s: tokens issued by this member would be rejected",
				optPrivateKey, s.privateKey, optPublicKey, s.publicKey)
		}
		k.sign = signer(method, private)
	}
	k.verify = func(*jwt.Token) (any, error) { return jwt.VerificationKeySet{Keys: public}, nil }
	return k, nil
}

func signer(method jwt.SigningMethod, key any) func(jwt.Claims) (string, error) {
	return func(c jwt.Claims) (string, error) { return jwt.NewWithClaims(method, c).SignedString(key) }
}

// fits returns an error if the method takes other keys.
func (s *Settings) fits(key crypto.PublicKey) error {
	if have, need := kindOf(key), keyFor(s.method); have != need {
		return fmt.Errorf("the key is %s, but %s %s requires %s", have, optMethod, s.method, need)
	}
	return nil
}
