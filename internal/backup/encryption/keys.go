package encryption

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/quorumkv/quorumkv/internal/wire/utf16text"
)

// maxKeyFile bounds a file of keys, so that a snapshot that is passed by mistake is refused at once.
const maxKeyFile = 1 << 20

const secretPrefix = "AGE-SECRET-KEY-"

// Recipients are the public keys that data is encrypted to. The zero value does not encrypt.
type Recipients struct {
	Names []string // age1...
	keys  []age.Recipient
}

// Add adds a public key. Errors do not quote it, because it may be a secret key.
func (r *Recipients) Add(text string) error {
	text = strings.TrimSpace(text)
	switch {
	case strings.HasPrefix(strings.ToUpper(text), secretPrefix):
		return errors.New("this is a secret key; `age-keygen -y` prints its public key")
	case !strings.HasPrefix(text, "age1"):
		return errors.New("not an age public key, which starts with age1")
	case slices.Contains(r.Names, text):
		return nil
	}
	//lint:ignore SA1019 the X25519 keys that users have configured must keep working
	keys, err := age.ParseRecipients(strings.NewReader(text))
	if err != nil || len(keys) != 1 {
		return errors.New("the age public key is incomplete or mistyped, or needs a plugin")
	}
	r.Names, r.keys = append(r.Names, text), append(r.keys, keys[0])
	_, err = age.Encrypt(io.Discard, r.keys...) // post-quantum keys cannot be mixed with others
	return err
}

// AddFile adds the public keys of a file that has one on each line.
func (r *Recipients) AddFile(path string) error { return readKeys(path, r.Add) }

// Identities are the secret keys that decrypt data.
type Identities struct {
	names []string // of the public keys
	keys  []age.Identity
}

// AddFile adds the secret keys of a file as age-keygen writes it.
func (ids *Identities) AddFile(path string) error { return readKeys(path, ids.add) }

func (ids *Identities) add(text string) error {
	switch {
	case strings.HasPrefix(text, "age1"):
		return errors.New("this is a public key; decrypting needs the secret key")
	case strings.HasPrefix(text, header), strings.HasPrefix(text, "-----BEGIN AGE"):
		return errors.New("the file is encrypted; decrypt it with `age -d` first")
	case !strings.HasPrefix(text, secretPrefix):
		return errors.New("not an age secret key, which starts with " + secretPrefix)
	}
	if key, err := age.ParseX25519Identity(text); err == nil {
		ids.names, ids.keys = append(ids.names, key.Recipient().String()), append(ids.keys, key)
		return nil
	}
	if key, err := age.ParseHybridIdentity(text); err == nil {
		ids.names, ids.keys = append(ids.names, key.Recipient().String()), append(ids.keys, key)
		return nil
	}
	return errors.New("the age secret key is incomplete or mistyped")
}

// IsEmpty reports whether there is no key.
func (ids Identities) IsEmpty() bool { return len(ids.keys) == 0 }

// Match returns nil if the identities can decrypt data for these recipients. Otherwise the error matches [ErrNoIdentity] or
// [ErrWrongKey], and names the recipients.
func (ids Identities) Match(recipients []string) error {
	if len(recipients) == 0 || slices.ContainsFunc(recipients, func(r string) bool { return slices.Contains(ids.names, r) }) {
		return nil
	}
	cause := ErrWrongKey
	if ids.IsEmpty() {
		cause = ErrNoIdentity
	}
	var names []string
	for _, r := range recipients {
		if len(r) > 70 { // a post-quantum key has 2,000 characters
			r = r[:67] + "..."
		}
		names = append(names, r)
	}
	return fmt.Errorf("%w: it is encrypted to %s", cause, strings.Join(names, ", "))
}

// readKeys calls add with each line of a file that is neither empty nor a comment. There must be at least one.
func readKeys(path string, add func(string) error) error {
	file, err := os.Open(path)
	if err != nil && strings.Contains(strings.ToUpper(path), secretPrefix) {
		return errors.New("expected the name of a file, not the secret key itself")
	} else if err != nil {
		return err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxKeyFile+1))
	if err != nil {
		return err
	}
	if len(data) > maxKeyFile {
		return fmt.Errorf("%s is larger than 1 MiB, so it is not a key file", path)
	}
	if order := utf16text.ByteOrder(data); order != nil {
		data = utf16text.Decode(data, order)
	}
	text := strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n").Replace(string(data))
	found := false
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		if err := add(line); err != nil {
			return fmt.Errorf("%s, line %d: %w", path, i+1, err)
		}
		found = true
	}
	if !found {
		return fmt.Errorf("%s contains no key", path)
	}
	return nil
}
