package token

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/hashicorp/go-hclog"
)

// testKeys are one key of each kind, made once.
var testKeys = sync.OnceValue(func() map[string]crypto.Signer {
	found := map[string]crypto.Signer{}
	add := func(key crypto.Signer, err error) {
		if err != nil {
			panic(err)
		}
		found[kindOf(key.Public())] = key
	}
	add(rsa.GenerateKey(rand.Reader, 2048))
	for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384(), elliptic.P521()} {
		add(ecdsa.GenerateKey(curve, rand.Reader))
	}
	_, ed, err := ed25519.GenerateKey(rand.Reader)
	add(ed, err)
	return found
})

func newKey(t testing.TB) crypto.Signer {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func privatePEM(t testing.TB, key crypto.Signer) []byte {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

func publicPEM(t testing.TB, keys ...crypto.Signer) (all []byte) {
	t.Helper()
	for _, key := range keys {
		der, err := x509.MarshalPKIXPublicKey(key.Public())
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})...)
	}
	return all
}

// folder holds key files.
type folder struct {
	testing.TB
	path string
}

func newFolder(t testing.TB) folder { return folder{t, t.TempDir()} }

func (f folder) write(name string, data []byte) string {
	f.Helper()
	path := filepath.Join(f.path, name)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		f.Fatal(err)
	}
	return path
}

func (f folder) open(options string, clock Clock) *webTokens {
	f.Helper()
	return open(f, "jwt,"+strings.ReplaceAll(options, "DIR", f.path), Member{ID: 1, Clock: clock}).(*webTokens)
}

// TestMethods: each method signs and checks, a member with the public key alone checks, and all others refuse the token.
func TestMethods(t *testing.T) {
	f, clock := newFolder(t), newClock()
	users := newStore(t, "ann")
	members, texts := map[string]*webTokens{}, map[string]string{}
	for _, method := range methods {
		options := "priv-key=DIR/key,sign-method=" + method
		if secret(method) {
			f.write("key", []byte("secret\n"))
		} else {
			key := testKeys()[keyFor(method)]
			f.write("key", privatePEM(t, key))
			f.write("pub", publicPEM(t, key))
		}
		m := f.open(options, clock)
		members[method], texts[method] = m, issue(t, m, users.statement("ann"), users.State)
		wantValid(t, m, texts[method], users.statement("ann"))
		if secret(method) {
			continue
		}
		checks := f.open("pub-key=DIR/pub,sign-method="+method, clock)
		wantValid(t, checks, texts[method], users.statement("ann"))
		if _, err := checks.Issue(users.statement("ann"), users.State); !errors.Is(err, ErrNotIssued) {
			t.Errorf("%s, public key only: %v", method, err)
		}
	}
	for method, m := range members {
		for other, text := range texts {
			if other != method {
				wantError(t, m, text, ErrInvalid)
			}
		}
	}
}

// TestClaims are those that etcd writes.
func TestClaims(t *testing.T) {
	f, clock := newFolder(t), newClock()
	f.write("key", privatePEM(t, newKey(t)))
	text := issue(t, f.open("priv-key=DIR/key,sign-method=ES256,ttl=10m", clock), Statement{"ann", 7}, nil)
	for i, want := range []map[string]any{
		{"alg": "ES256", "typ": "JWT"},
		{"username": "ann", "revision": 7.0, "exp": float64(clock.Wall().Add(10 * time.Minute).Unix())},
	} {
		var got map[string]any
		part, err := base64.RawURLEncoding.DecodeString(strings.Split(text, ".")[i])
		if err = errors.Join(err, json.Unmarshal(part, &got)); err != nil {
			t.Fatal(err)
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%v; want %v", got, want)
		}
	}
}

// TestOtherIssuers: what somebody else signed counts if it says who and when.
func TestOtherIssuers(t *testing.T) {
	f, clock, key := newFolder(t), newClock(), newKey(t)
	f.write("pub", publicPEM(t, key))
	m := f.open("pub-key=DIR/pub,sign-method=ES256", clock)
	now := clock.Wall().Unix()
	for name, c := range map[string]struct {
		claims jwt.MapClaims
		want   Statement
		err    error
	}{
		"etcd's":            {jwt.MapClaims{"username": "ann", "revision": 3, "exp": now + 1}, Statement{"ann", 3}, nil},
		"more":              {jwt.MapClaims{"username": "ann", "revision": 3, "iss": "x", "aud": []string{"y"}}, Statement{"ann", 3}, nil},
		"a great revision":  {jwt.MapClaims{"username": "ann", "revision": 1e30}, Statement{"ann", mostRevision}, nil},
		"over":              {jwt.MapClaims{"username": "ann", "revision": 3, "exp": now}, Statement{}, errTime},
		"not yet":           {jwt.MapClaims{"username": "ann", "revision": 3, "nbf": now + 1}, Statement{}, errTime},
		"no user":           {jwt.MapClaims{"revision": 3}, Statement{}, errMalformed},
		"an empty user":     {jwt.MapClaims{"username": "", "revision": 3}, Statement{}, errMalformed},
		"a number as user":  {jwt.MapClaims{"username": 1, "revision": 3}, Statement{}, errMalformed},
		"in capitals":       {jwt.MapClaims{"Username": "ann", "revision": 3}, Statement{}, errMalformed},
		"no revision":       {jwt.MapClaims{"username": "ann"}, Statement{}, errMalformed},
		"revision as text":  {jwt.MapClaims{"username": "ann", "revision": "3"}, Statement{}, errMalformed},
		"revision below 0":  {jwt.MapClaims{"username": "ann", "revision": -3}, Statement{}, errMalformed},
		"exp that is wrong": {jwt.MapClaims{"username": "ann", "revision": 3, "exp": "soon"}, Statement{}, errMalformed},
	} {
		text, err := jwt.NewWithClaims(jwt.SigningMethodES256, c.claims).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // the second time from memory
			if got, err := m.Check(text); got != c.want || err != c.err {
				t.Errorf("%s: %v, %v; want %v, %v", name, got, err, c.want, c.err)
			}
		}
	}
}

// TestWebTokenEnds at its time, also if it is in use and this member remembers it.
func TestWebTokenEnds(t *testing.T) {
	f, clock := newFolder(t), newClock()
	f.write("key", privatePEM(t, newKey(t)))
	m := f.open("priv-key=DIR/key,sign-method=ES256,ttl=60s", clock)
	text := issue(t, m, Statement{"ann", 7}, nil)
	for range 60 {
		wantValid(t, m, text, Statement{"ann", 7})
		clock.pass(time.Second)
	}
	wantError(t, m, text, ErrInvalid)
	clock.set(-time.Minute)
	wantValid(t, m, text, Statement{"ann", 7})
}

// TestForgedMethods: a token without a signature, and one that takes the public key for a secret, which everybody may know.
func TestForgedMethods(t *testing.T) {
	f, key := newFolder(t), newKey(t)
	public := publicPEM(t, key)
	f.write("pub", public)
	m := f.open("pub-key=DIR/pub,sign-method=ES256", newClock())
	claims := jwt.MapClaims{"username": "root", "revision": 1e9}
	for _, c := range []struct {
		method jwt.SigningMethod
		key    any
	}{{jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType}, {jwt.SigningMethodHS256, public}, {jwt.SigningMethodES256, newKey(t)}} {
		text, err := jwt.NewWithClaims(c.method, claims).SignedString(c.key)
		if err != nil {
			t.Fatal(err)
		}
		wantError(t, m, text, errSignature)
	}
}

// TestFileErrors: each says which option is wrong, in one line.
func TestFileErrors(t *testing.T) {
	f, key, other := newFolder(t), newKey(t), newKey(t)
	small, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	f.write("key", privatePEM(t, key))
	f.write("pub", publicPEM(t, key))
	f.write("others", publicPEM(t, other, newKey(t)))
	f.write("rsa", privatePEM(t, small))
	f.write("p384", publicPEM(t, key, testKeys()["ECDSA on P-384"]))
	f.write("half", privatePEM(t, key)[:100])
	f.write("halfpub", publicPEM(t, key, other)[:200])
	f.write("text", []byte("hello\n"))
	f.write("empty", nil)
	f.write("locked", pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte{1}}))
	for options, want := range map[string]string{
		"priv-key=DIR/missing": "priv-key DIR/missing does not exist",
		"priv-key=DIR":         "priv-key DIR is a directory or a device, not a file",
		"priv-key=DIR/empty":   "priv-key DIR/empty is empty",
		"priv-key=DIR/text":    "priv-key DIR/text has no private key",
		"priv-key=DIR/pub":     "priv-key DIR/pub has no private key",
		"priv-key=DIR/half":    "priv-key DIR/half is corrupt or truncated",
		"priv-key=DIR/locked": "priv-key DIR/locked contains a password-protected key: " +
			"remove the password with openssl pkey",
		"priv-key=DIR/rsa":                    "priv-key DIR/rsa: the key is RSA, but sign-method ES256 requires ECDSA on P-256",
		"pub-key=DIR/missing":                 "pub-key DIR/missing does not exist",
		"pub-key=DIR/text":                    "pub-key DIR/text contains no public key in PEM format",
		"pub-key=DIR/key":                     "pub-key DIR/key contains a private key",
		"pub-key=DIR/halfpub":                 "pub-key DIR/halfpub is corrupt or truncated",
		"pub-key=DIR/p384":                    "pub-key DIR/p384: the key is ECDSA on P-384, but",
		"pub-key=DIR/others,priv-key=DIR/key": "priv-key DIR/key does not match any key in pub-key DIR/others",
	} {
		dir := func(s string) string { return strings.ReplaceAll(s, "DIR", f.path) }
		s, err := Parse("jwt,sign-method=ES256," + dir(options))
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.Open(Member{Clock: newClock(), Logger: hclog.NewNullLogger()})
		if err == nil || !strings.HasPrefix(err.Error(), "--auth-token: "+dir(want)) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v", options, err)
		}
	}
}

func TestKeyInPlaceOfFileIsNotRepeated(t *testing.T) {
	for _, options := range []string{
		"sign-method=HS256,priv-key=sesame",
		"sign-method=HS256,priv-key=/open/sesame+A==",
		"sign-method=HS256,priv-key=" + strings.Repeat("sesame", 100),
		"sign-method=ES256,priv-key=-----BEGIN PRIVATE KEY-----\nsesame\n-----END PRIVATE KEY-----",
		"sign-method=ES256,pub-key=-----BEGIN PRIVATE KEY-----\nsesame\n-----END PRIVATE KEY-----",
	} {
		s, err := Parse("jwt," + options)
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.Open(Member{Clock: newClock(), Logger: hclog.NewNullLogger()})
		if err == nil || !strings.Contains(err.Error(), "must be the path of a file") || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%s: %v", options, err)
		}
	}
}

// TestPublicKeyForms are those that etcd takes, and what openssl ecparam writes before a key.
func TestPublicKeyForms(t *testing.T) {
	key := testKeys()["RSA"].(*rsa.PrivateKey)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range []pem.Block{
		{Type: "RSA PUBLIC KEY", Bytes: x509.MarshalPKCS1PublicKey(&key.PublicKey)},
		{Type: "PUBLIC KEY", Bytes: x509.MarshalPKCS1PublicKey(&key.PublicKey)},
		{Type: "CERTIFICATE", Bytes: cert},
	} {
		text := append([]byte("-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"), pem.EncodeToMemory(&block)...)
		if got, err := parsePublic(text); err != nil || len(got) != 1 || !key.PublicKey.Equal(got[0]) {
			t.Errorf("%s: %v, %v", block.Type, got, err)
		}
	}
}

// wallClock is the clock of a synctest bubble.
type wallClock struct{ start time.Time }

func (c wallClock) Now() time.Duration { return time.Since(c.start) }
func (wallClock) Wall() time.Time      { return time.Now() }

// looks waits until Run has looked at the files n times.
func looks(n int) {
	time.Sleep(time.Duration(n) * time.Second)
	synctest.Wait()
}

// TestNewKeys: keys are exchanged while the member runs, in the order that refuses no token. Files that do not fit leave everything as it
// is, and are reported unless they are complete soon.
func TestNewKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, old, next := newFolder(t), newKey(t), newKey(t)
		f.write("key", privatePEM(t, old))
		f.write("pub", publicPEM(t, old))
		var log bytes.Buffer
		s, err := Parse(strings.ReplaceAll("jwt,pub-key=DIR/pub,priv-key=DIR/key,sign-method=ES256", "DIR", f.path))
		if err != nil {
			t.Fatal(err)
		}
		m, err := s.Open(Member{Clock: wallClock{time.Now()}, Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { m.Run(ctx) })
		defer running.Wait()
		defer stop()

		first := issue(t, m, Statement{"ann", 1}, nil)
		f.write("key", privatePEM(t, next)) // too early
		looks(9)
		if p := m.Problems(); p != nil {
			t.Errorf("%q after 9 seconds", p)
		}
		looks(3)
		want := "--auth-token: failed to reload the changed key files, so the previous keys stay in use: priv-key " + f.path +
			"/key does not match"
		if p := m.Problems(); len(p) != 1 || !strings.HasPrefix(p[0], want) || strings.Count(log.String(), want) != 1 {
			t.Errorf("%q, and the log has %q", p, log.String())
		}
		wantValid(t, m, issue(t, m, Statement{"ann", 2}, nil), Statement{"ann", 2})

		f.write("pub", publicPEM(t, old, next))
		looks(3)
		if p := m.Problems(); p != nil {
			t.Errorf("%q with both keys", p)
		}
		wantValid(t, m, first, Statement{"ann", 1})
		second := issue(t, m, Statement{"ann", 3}, nil)
		wantValid(t, m, second, Statement{"ann", 3})

		f.write("pub", publicPEM(t, next))
		looks(3)
		wantValid(t, m, second, Statement{"ann", 3})
		wantError(t, m, first, errSignature)
		if n := strings.Count(log.String(), "reloaded the token signing keys"); n != 2 {
			t.Errorf("%d changes in the log: %s", n, log.String())
		}
	})
}

// TestSecretThatIsBeingWritten: the half of a secret is never used.
func TestSecretThatIsBeingWritten(t *testing.T) {
	f, clock := newFolder(t), newClock()
	f.write("key", []byte("old secret"))
	m := f.open("priv-key=DIR/key,sign-method=HS256", clock)
	old := issue(t, m, Statement{"ann", 1}, nil)
	f.write("key", []byte("new"))
	m.look()
	f.write("key", []byte("new secret"))
	m.look()
	wantValid(t, m, old, Statement{"ann", 1})
	m.look()
	wantError(t, m, old, errSignature)
	f.write("other", []byte("new secret"))
	wantValid(t, m, issue(t, f.open("priv-key=DIR/other,sign-method=HS256", clock), Statement{"ann", 2}, nil), Statement{"ann", 2})
	if printed := fmt.Sprintf("%+v %+v", m, m.current.Load()); strings.Contains(printed, "secret") ||
		strings.Contains(printed, strings.Trim(fmt.Sprint([]byte("new secret")), "[]")) {
		t.Error(printed)
	}
}
