package encryption

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"filippo.io/age"
	"golang.org/x/text/encoding/unicode"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

var must = testkit.Must

func keyPair(t *testing.T) (public, secret string) {
	//lint:ignore SA1019 existing backups use X25519 keys
	key, err := age.GenerateX25519Identity()
	must(t, err)
	return key.Recipient().String(), key.String()
}

func fileWith(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "key.txt")
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func load(t *testing.T, recipientsFile, identityFile string) (to Recipients, ids Identities) {
	t.Helper()
	must(t, to.AddFile(fileWith(t, recipientsFile)))
	must(t, ids.AddFile(fileWith(t, identityFile)))
	return to, ids
}

func encrypt(t *testing.T, to Recipients, plain []byte) []byte {
	var stored bytes.Buffer
	w, err := to.Encrypt(&stored)
	must(t, err)
	_, err = w.Write(plain)
	must(t, errors.Join(err, w.Close()))
	return stored.Bytes()
}

func decrypt(ids Identities, stored io.Reader) ([]byte, error) {
	plain, err := ids.Decrypt(stored)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(plain)
}

func TestKeyFilesAsPeopleSaveThem(t *testing.T) {
	public, secret := keyPair(t)
	hybrid, err := age.GenerateHybridIdentity()
	must(t, err)
	utf16 := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder()
	for name, save := range map[string]func(key string) string{
		"age-keygen":  func(key string) string { return "# created: today\n" + key + "\n" },
		"bare":        func(key string) string { return key },
		"Notepad":     func(key string) string { return "\ufeff" + key + "\r\n\r\n" },
		"PowerShell":  func(key string) string { text, _ := utf16.String("# comment\r\n" + key + "\r\n"); return text },
		"with a note": func(key string) string { return "\t" + key + "  # Alice\n" },
	} {
		for public, secret := range map[string]string{public: secret, hybrid.Recipient().String(): hybrid.String()} {
			to, ids := load(t, save(public), save(secret))
			must(t, ids.Match(to.Names))
			stored := encrypt(t, to, []byte("clear text"))
			if got, err := decrypt(ids, bytes.NewReader(stored)); string(got) != "clear text" || bytes.Contains(stored, got) {
				t.Errorf("%s: decrypted %q, %v", name, got, err)
			}
		}
	}
}

func TestMistakesDoNotRevealTheSecretKey(t *testing.T) {
	public, secret := keyPair(t)
	var to Recipients
	var ids Identities
	for want, err := range map[string]error{
		"this is a secret key":         to.AddFile(fileWith(t, secret)),
		"not an age public key":        to.Add("ssh-ed25519 AAAA"),
		"public key is incomplete":     to.Add(public[:40]),
		"contains no key":              to.AddFile(fileWith(t, "# nothing\n")),
		"this is a public key":         ids.AddFile(fileWith(t, public)),
		"line 2: the age secret key":   ids.AddFile(fileWith(t, "\n"+secret[:60])),
		"not the secret key itself":    ids.AddFile("# created: today\n" + secret),
		"decrypt it with":              ids.AddFile(fileWith(t, "age-encryption.org/v1\n-> scrypt")),
		"larger than 1 MiB, so it is ": ids.AddFile(fileWith(t, strings.Repeat("#", maxKeyFile+1))),
	} {
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret[len(secretPrefix):40]) {
			t.Errorf("got %v, want an error with %q and without the secret key", err, want)
		}
	}
}

func TestDecryptErrors(t *testing.T) {
	public, secret := keyPair(t)
	_, otherSecret := keyPair(t)
	to, ids := load(t, public, secret)
	_, other := load(t, public, otherSecret)
	stored := encrypt(t, to, make([]byte, 200_000))
	changed := bytes.Clone(stored)
	changed[100_000] ^= 1
	lost := errors.New("connection lost")
	for _, c := range []struct {
		ids    Identities
		stored io.Reader
		want   error
	}{
		{Identities{}, bytes.NewReader(stored), ErrNoIdentity},
		{other, bytes.NewReader(stored), ErrWrongKey},
		{ids, bytes.NewReader(changed), ErrCorrupt},
		{ids, bytes.NewReader(stored[:50]), ErrCorrupt},
		{ids, bytes.NewReader(stored[:len(stored)-1]), ErrCorrupt},
		{ids, io.MultiReader(bytes.NewReader(stored[:50]), iotest.ErrReader(lost)), lost},
		{ids, io.MultiReader(bytes.NewReader(stored[:100_000]), iotest.ErrReader(lost)), lost},
	} {
		if _, err := decrypt(c.ids, c.stored); err != c.want {
			t.Errorf("got %v, want %v", err, c.want)
		}
	}
}
