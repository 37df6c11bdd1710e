package issue

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"

	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
)

const (
	secretMode = 0o600
	publicMode = 0o644
	folderMode = 0o755
)

// fileName makes a name of a member or a user fit for a file.
func fileName(name string) string { return url.PathEscape(name) }

// readCertificate returns the first certificate of a file, or nil if there is no file.
func readCertificate(name string) (*x509.Certificate, error) {
	c, err := readFile(name)
	if err != nil || c == nil {
		return nil, err
	}
	if len(c.Certificates) == 0 {
		return nil, fmt.Errorf("%s contains no certificate", name)
	}
	return c.Certificates[0], nil
}

// readKey returns the first key of a file, or nil if there is no file.
func readKey(name string) (crypto.Signer, error) {
	c, err := readFile(name)
	if err != nil || c == nil {
		return nil, err
	}
	if len(c.Keys) == 0 {
		return nil, fmt.Errorf("%s contains no private key", name)
	}
	return c.Keys[0], nil
}

func readFile(name string) (*pemfile.Content, error) {
	text, err := pemfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	c, err := pemfile.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &c, nil
}

func (f Folder) writeCertificate(name string, cert *x509.Certificate) error {
	return f.write(name, publicMode, pem.EncodeToMemory(&pem.Block{Type: pemfile.Certificate, Bytes: cert.Raw}))
}

func (f Folder) writeKey(name string, der []byte) error {
	return f.write(name, secretMode, pem.EncodeToMemory(&pem.Block{Type: pemfile.PrivateKey, Bytes: der}))
}

// write replaces a file atomically and durably.
func (f Folder) write(name string, mode os.FileMode, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), folderMode); err != nil {
		return err
	}
	if err := f.before("write " + filepath.Base(name)); err != nil {
		return err
	}
	return atomicfile.Write(name, data, atomicfile.Options{Mode: mode})
}

func (f Folder) remove(name string) error {
	if err := f.before("remove " + filepath.Base(name)); err != nil {
		return err
	}
	if err := os.Remove(name); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(name))
}

func (f Folder) before(what string) error {
	if f.step == nil {
		return nil
	}
	return f.step(what)
}
