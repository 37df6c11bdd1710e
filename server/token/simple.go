package token

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"time"

	"github.com/quorumkv/quorumkv/storage/auth"
)

// simple are tokens that a member signs with a key of this run. The other members know its public half from the replicated state.
//
// A token ends when this member has not seen it for ttl. One that this member does not remember comes from another member, or from
// the time before a restart. It is valid for ttl from its issue, measured on the issuer's clock.
//
//	bytes  content, in base64 for URLs without padding
//	1      1, the version
//	4      the first bytes of the public key: the signer's other keys need not be tried
//	8      the member that issued it, big endian
//	8      the auth revision, big endian
//	8      the time of issue, in seconds since 1970, big endian
//	...    the user
//	64     the signature of all bytes before it
type simple struct {
	fixed
	member uint64
	ttl    time.Duration
	clock  Clock
	keys   func(member uint64) []ed25519.PublicKey
	wallOf func(member uint64) (time.Time, bool) // may be nil
	public ed25519.PublicKey
	sign   func(message []byte) []byte // keeps the key out of whatever prints this

	seen *memory[claim]
}

// claim is what a token says.
type claim struct {
	Statement
	key    [4]byte
	member uint64
	issued int64
}

const (
	version    = 1
	claimBytes = 1 + 4 + 8 + 8 + 8 // without the user
)

// encoding takes one text for each token. (It also passes over line ends, see parse.)
var encoding = base64.RawURLEncoding.Strict()

func newSimple(m Member) (*simple, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	ttl := m.TTL
	if ttl <= 0 {
		ttl = defaultTTL
	}
	return &simple{
		member: m.ID, ttl: ttl, clock: m.Clock, keys: m.Keys, wallOf: m.PeerWall, public: public, seen: newMemory[claim](m.Clock, ttl),
		sign: func(message []byte) []byte { return ed25519.Sign(private, message) },
	}, nil
}

func (t *simple) PublicKey() ed25519.PublicKey { return t.public }

// Issue returns a token that the other members accept for the full ttl, which they count from the time of issue. That time is
// therefore rounded up. Signatures are deterministic, so a user's logins within one second share a token and its cache entry.
func (t *simple) Issue(s Statement, _ *auth.State) (string, error) {
	c := claim{Statement: s, key: [4]byte(t.public), member: t.member, issued: t.clock.Wall().Add(time.Second - 1).Unix()}
	message := c.encode()
	text := encoding.EncodeToString(append(message, t.sign(message)...))
	t.seen.add(text, c)
	return text, nil
}

func (t *simple) Check(text string) (Statement, error) {
	if c, ok := t.seen.of(text); ok {
		return c.Statement, nil
	}
	c, message, signature, ok := parse(text)
	switch {
	case !ok:
		return Statement{}, errMalformed
	case !t.issuedWithin(t.ttl, c):
		return Statement{}, errTime
	}
	err := ErrUnknownKey
	for _, key := range t.keys(c.member) {
		if len(key) != ed25519.PublicKeySize || !bytes.HasPrefix(key, c.key[:]) {
			continue
		}
		if ed25519.Verify(key, message, signature) {
			t.seen.add(text, c)
			return c.Statement, nil
		}
		err = errSignature
	}
	return Statement{}, err
}

// issuedWithin reports whether a token was issued at most d before or after the present time on its issuer's wall clock.
func (t *simple) issuedWithin(d time.Duration, c claim) bool {
	return t.issuerTime(c.member).Sub(time.Unix(c.issued, 0)).Abs() <= d
}

// issuerTime falls back on this member's clock if the issuer has not responded since this member started.
func (t *simple) issuerTime(member uint64) time.Time {
	if t.wallOf != nil {
		if wall, ok := t.wallOf(member); ok {
			return wall
		}
	}
	return t.clock.Wall()
}

func (c *claim) encode() []byte {
	b := make([]byte, 0, claimBytes+len(c.User)+ed25519.SignatureSize)
	b = append(append(b, version), c.key[:]...)
	b = binary.BigEndian.AppendUint64(b, c.member)
	b = binary.BigEndian.AppendUint64(b, c.Revision)
	b = binary.BigEndian.AppendUint64(b, uint64(c.issued))
	return append(b, c.User...)
}

// parse takes a token apart. Nothing is verified.
func parse(text string) (c claim, message, signature []byte, ok bool) {
	b, err := encoding.DecodeString(text)
	if err != nil || len(text) != encoding.EncodedLen(len(b)) || len(b) < claimBytes+ed25519.SignatureSize || b[0] != version {
		return c, nil, nil, false
	}
	message, signature = b[:len(b)-ed25519.SignatureSize], b[len(b)-ed25519.SignatureSize:]
	c.key = [4]byte(b[1:])
	c.member = binary.BigEndian.Uint64(b[5:])
	c.Revision = binary.BigEndian.Uint64(b[13:])
	c.issued = int64(binary.BigEndian.Uint64(b[21:]))
	c.User = string(message[claimBytes:])
	return c, message, signature, true
}

// fixed is for tokens that need no files.
type fixed struct{}

func (fixed) Run(context.Context) {}

func (fixed) Problems() []string { return nil }
