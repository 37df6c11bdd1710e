// Package encryption encrypts backups in the age format (https://age-encryption.org), and reads age key files.
package encryption

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"os"

	"filippo.io/age"
)

// Suffix ends the name of an encrypted file.
const Suffix = ".age"

// header begins every age file.
const header = "age-encryption.org/"

// Errors of decryption.
var (
	ErrNoIdentity = errors.New("the backup needs a secret key")
	ErrWrongKey   = errors.New("the secret key does not match the backup")
	ErrCorrupt    = errors.New("the encrypted data is truncated or modified")
)

// Encrypt returns a writer that encrypts to w, or passes data through if there are no recipients. Close does not close w.
func (r Recipients) Encrypt(w io.Writer) (io.WriteCloser, error) {
	if len(r.keys) == 0 {
		return nopCloser{w}, nil
	}
	return age.Encrypt(w, r.keys...)
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

// IsEncrypted reports whether r begins like an age file. It consumes nothing.
func IsEncrypted(r *bufio.Reader) bool {
	begin, _ := r.Peek(len(header)) // a shorter input is not encrypted
	return string(begin) == header
}

// Extract writes the content of r to a new private file, and decrypts it if it is encrypted.
func (ids Identities) Extract(path string, r io.Reader, encrypted bool) (err error) {
	if encrypted {
		if r, err = ids.Decrypt(r); err != nil {
			return err
		}
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, r)
	return errors.Join(err, file.Close())
}

// Decrypt returns the clear text of an age file. An error of r is returned as it is; all other errors are the ones of this package.
func (ids Identities) Decrypt(r io.Reader) (io.Reader, error) {
	if ids.IsEmpty() {
		return nil, ErrNoIdentity
	}
	var readErr error // which age would report as invalid data
	classify := func(err error) error {
		if errors.As(err, new(*age.NoIdentityMatchError)) {
			return cmp.Or(readErr, ErrWrongKey)
		}
		return cmp.Or(readErr, ErrCorrupt)
	}
	plain, err := age.Decrypt(errorFilter{r, func(err error) error { readErr = err; return err }}, ids.keys...)
	if err != nil {
		return nil, classify(err)
	}
	return errorFilter{plain, classify}, nil
}

// errorFilter passes the errors of a reader, except io.EOF, through a function.
type errorFilter struct {
	io.Reader
	filter func(error) error
}

func (f errorFilter) Read(p []byte) (int, error) {
	n, err := f.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = f.filter(err)
	}
	return n, err
}
