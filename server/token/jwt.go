package token

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/storage/auth"
)

// Names of etcd's claims. The time at which a token ends is the standard claim exp. As in etcd, one that somebody else signed may lack it.
const (
	claimUser     = "username"
	claimRevision = "revision"
	claimExpires  = "exp"
)

// webTokens are JSON Web Tokens (JWT). Their keys are in files, which all members have, and perhaps others who issue tokens.
type webTokens struct {
	settings Settings
	clock    Clock
	logger   hclog.Logger
	parser   *jwt.Parser
	current  atomic.Pointer[keys]

	nextWarning atomic.Int64 // Clock.Now from which a wrong signature is logged again

	mu      sync.Mutex
	last    [sha256.Size]byte // sum of the files at the last look
	refused refusal
}

// refusal is why files that changed are not used yet.
type refusal struct {
	err    error
	since  time.Duration
	logged bool
}

// patience is how long changed files may be incomplete before anybody hears of it.
const patience = 10 * time.Second

// finding is what a token says whose signature is right.
type finding struct {
	Statement
	from, until *jwt.NumericDate // between which it counts; nil: always
}

func newJWT(s Settings, m Member) (*webTokens, error) {
	t := &webTokens{
		settings: s, clock: m.Clock, logger: m.Logger,
		parser: jwt.NewParser(jwt.WithValidMethods([]string{s.method}), jwt.WithoutClaimsValidation()),
	}
	files, err := s.readFiles()
	if err != nil {
		return nil, fmt.Errorf("--auth-token: %w", err)
	}
	first, err := s.newKeys(files, m.Clock)
	if err != nil {
		return nil, fmt.Errorf("--auth-token: %w", err)
	}
	t.current.Store(first)
	return t, nil
}

func (*webTokens) PublicKey() ed25519.PublicKey { return nil }

func (t *webTokens) Issue(s Statement, _ *auth.State) (string, error) {
	k := t.current.Load()
	if k.sign == nil {
		return "", fmt.Errorf("%w: --auth-token has no %s", ErrNotIssued, optPrivateKey)
	}
	return k.sign(jwt.MapClaims{
		claimUser: s.User, claimRevision: s.Revision, claimExpires: t.clock.Wall().Add(t.settings.ttl).Unix(),
	})
}

func (t *webTokens) Check(text string) (Statement, error) {
	k := t.current.Load()
	f, seen := k.seen.of(text)
	if !seen {
		var err error
		if f, err = t.verify(text, k); err != nil {
			return Statement{}, err
		}
	}
	if now := t.clock.Wall(); f.from != nil && now.Before(f.from.Time) || f.until != nil && !now.Before(f.until.Time) {
		return Statement{}, errTime
	}
	if !seen {
		k.seen.add(text, f)
	}
	return f.Statement, nil
}

// mostRevision is below the numbers that have a meaning of their own in commands. Those who issue tokens that shall outlast any change of
// the password choose some great number.
const mostRevision = 1 << 62

func (t *webTokens) verify(text string, k *keys) (f finding, err error) {
	claims := jwt.MapClaims{}
	switch _, err := t.parser.ParseWithClaims(text, claims, k.verify); {
	case errors.Is(err, jwt.ErrTokenMalformed):
		return f, errMalformed
	case err != nil:
		t.warnOfSignature()
		return f, errSignature
	}
	user, _ := claims[claimUser].(string)
	revision, ok := claims[claimRevision].(float64)
	var errFrom, errUntil error
	f.from, errFrom = claims.GetNotBefore()
	f.until, errUntil = claims.GetExpirationTime()
	if user == "" || !ok || revision < 0 || errFrom != nil || errUntil != nil {
		return f, errMalformed
	}
	f.Statement = Statement{user, uint64(min(revision, mostRevision))}
	return f, nil
}

// signatureWarningInterval limits the warnings about wrong signatures, which any client can cause.
const signatureWarningInterval = time.Minute

// warnOfSignature logs that a token failed verification. It is not among the Problems, because a client must not be able to make a
// member look unhealthy.
func (t *webTokens) warnOfSignature() {
	now, next := t.clock.Now(), t.nextWarning.Load()
	if int64(now) < next || !t.nextWarning.CompareAndSwap(next, int64(now+signatureWarningInterval)) {
		return
	}
	t.logger.Warn("rejected a JWT with an invalid signature: check that --auth-token has the same keys and sign-method on all members",
		optMethod, t.settings.method, "key-file", cmp.Or(t.settings.publicKey, t.settings.privateKey))
}

// Run looks at the files every second.
func (t *webTokens) Run(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			t.look()
		}
	}
}

// look takes what the files hold now, if it fits. Otherwise the present keys stay, and the next look decides again.
func (t *webTokens) look() {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch taken, err := t.takeChanged(); {
	case err == nil:
		t.refused = refusal{}
		if taken {
			t.logger.Info("reloaded the token signing keys")
		}
	case t.refused.err == nil:
		t.refused = refusal{err: err, since: t.clock.Now()}
	default:
		t.refused.err = err
	}
	if problems := t.problems(); problems != nil && !t.refused.logged {
		t.logger.Warn(problems[0])
		t.refused.logged = true
	}
}

func (t *webTokens) takeChanged() (taken bool, err error) {
	files, err := t.settings.readFiles()
	if err != nil {
		return false, err
	}
	sum, before := files.sum(), t.last
	t.last = sum
	switch sum {
	case t.current.Load().sum:
		return false, nil
	case before:
	default: // somebody may be writing them, and the half of a secret is a secret, too
		return false, t.refused.err
	}
	next, err := t.settings.newKeys(files, t.clock)
	if err != nil {
		return false, err
	}
	t.current.Store(next)
	return true, nil
}

func (t *webTokens) Problems() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.problems()
}

func (t *webTokens) problems() []string {
	if t.refused.err == nil || t.clock.Now()-t.refused.since < patience {
		return nil
	}
	return []string{fmt.Sprintf("--auth-token: failed to reload the changed key files, so the previous keys stay in use: %v",
		t.refused.err)}
}
