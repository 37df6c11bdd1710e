package certs

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/redact"
)

// role is what a file is for.
type role int

const (
	certRole role = iota
	keyRole
	clientCertRole
	clientKeyRole
	caRole
	crlRole // the last one
	roles
)

// file is one file of a side, as it was read last.
type file struct {
	flag, path string
	info       fs.FileInfo
	data       []byte
}

// flag returns etcd's name of a setting of this side.
func (p Port) flag(name string) string {
	switch {
	case p == Peers:
		return "--peer-" + name
	case name == "crl-file" || strings.HasPrefix(name, "cert-allowed-"):
		return "--client-" + name
	}
	return "--" + name
}

func (p Port) files(f Files) (files [roles]*file) {
	for r, name := range [roles]string{
		"cert-file", "key-file", "client-cert-file", "client-key-file", "trusted-ca-file", "crl-file",
	} {
		files[r] = &file{flag: p.flag(name)}
	}
	for r, path := range [roles]string{f.Cert, f.Key, f.ClientCert, f.ClientKey, f.CA, f.CRL} {
		files[r].path = path
	}
	return files
}

func (f *file) String() string { return f.flag + " " + f.path }

// given tells whether there is such a file.
func (f *file) given() bool { return f.path != "" }

// alwaysRead is the size up to which a file is read at each look. The time of a change may be too coarse to show it, or be
// copied from another file. Revocation lists may be too large for that.
const alwaysRead = 256 << 10

func (f *file) read() error {
	if !f.given() {
		return nil
	}
	info, err := os.Stat(f.path) // of the file that links lead to: Kubernetes exchanges a link
	switch {
	case err != nil && redact.String(f.path) != f.path:
		return fmt.Errorf("%s must be the name of a file, not its content", f.flag)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s does not exist", f)
	case err != nil:
		return fmt.Errorf("%s: %w", f.flag, err)
	case !info.Mode().IsRegular(): // reading a pipe could take for ever
		return fmt.Errorf("%s is a directory or a device, not a file", f)
	}
	if f.info != nil && info.Size() > alwaysRead && os.SameFile(info, f.info) && info.Size() == f.info.Size() &&
		info.ModTime().Equal(f.info.ModTime()) {
		return nil
	}
	data, err := os.ReadFile(f.path)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s: permission denied for the user that runs this process", f)
	case err != nil:
		return fmt.Errorf("%s: %w", f.flag, err)
	}
	f.info, f.data = info, data
	return nil
}

// parse returns what the file holds.
func (f *file) parse() (contents, error) {
	c, err := parse(f.data)
	if err != nil {
		return c, fmt.Errorf("%s %w", f, err)
	}
	return c, nil
}

// lacks is the error for a file that does not hold what it should.
func (f *file) lacks(wanted string, c contents) error {
	advice := ""
	if len(c.others) > 0 {
		advice = ": " + c.others[0].advice
	}
	return fmt.Errorf("%s contains %s, not %s%s", f, c, wanted, advice)
}

// readFiles returns what the files hold now, except for the CRL file, which readCRL reads independently.
func (s *Side) readFiles() (data [roles][]byte, err error) {
	for r, f := range s.files[:crlRole] {
		if err := f.read(); err != nil {
			return data, err
		}
		data[r] = f.data
	}
	return data, nil
}

// readCRL returns the content of the CRL file. If the file is unchanged or unusable, it returns the CRL of old.
func (s *Side) readCRL(old *set) ([]byte, crlFile, error) {
	f := s.files[crlRole]
	if err := f.read(); err != nil || old.crl.lists != nil && bytes.Equal(f.data, old.data[crlRole]) {
		return old.data[crlRole], old.crl, err
	}
	crl, err := parseCRLFile(f)
	if err != nil {
		return old.data[crlRole], old.crl, err
	}
	return f.data, crl, nil
}
