// Package encryption encrypts backups in the age format (https://age-encryption.org), and reads age key files.
package encryption

import (
	"bufio"
	"errors"
	"io"

	"filippo.io/age"
)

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

// Decrypt returns the clear text of an age file. An error of r is returned as it is; all other errors are the ones of this package.
func (ids Identities) Decrypt(r io.Reader) (io.Reader, error) {
	if ids.IsEmpty() {
		return nil, ErrNoIdentity
	}
	input := &watchedReader{Reader: r}
	plain, err := age.Decrypt(input, ids.keys...)
	if err != nil {
		return nil, input.classify(err)
	}
	return &decrypter{plain, input}, nil
}

type decrypter struct {
	plain io.Reader
	input *watchedReader
}

func (d *decrypter) Read(p []byte) (int, error) {
	n, err := d.plain.Read(p)
	if err != nil && err != io.EOF {
		err = d.input.classify(err)
	}
	return n, err
}

// watchedReader remembers a read error, which age would report as invalid data.
type watchedReader struct {
	io.Reader
	err error
}

func (w *watchedReader) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != nil && err != io.EOF {
		w.err = err
	}
	return n, err
}

func (w *watchedReader) classify(err error) error {
	if w.err != nil {
		return w.err
	}
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return ErrWrongKey
	}
	return ErrCorrupt
}
