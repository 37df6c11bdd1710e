// Package token is about who a client has shown itself to be. A member issues a token to a user who has logged in, and the client shows it
// with each call, to any member.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Invariants:
//
//   - A token says that somebody was a user at an auth revision. Whether that still counts is for the store to say
//     ([auth.State.StillIs]): nothing here knows who was deleted or has another password.
//   - [Tokens.Check] takes only what a key signed that this member knows from the replicated state or from its own files.
//   - No signing key and no token is in an error, in a log or on a disk.
//   - What clients send takes a bounded amount of memory.
package token

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/storage/auth"
)

// Statement says that somebody was a user at an auth revision.
type Statement struct {
	User     string
	Revision uint64
}

// Tokens are those of one --auth-token. All methods may be called from any goroutine.
type Tokens interface {
	// Issue returns a token with a statement. It is valid for its full lifetime on every member.
	Issue(s Statement, state *auth.State) (string, error)
	// Check returns what a token states, or an error that is [ErrInvalid] or [ErrUnknownKey].
	Check(token string) (Statement, error)
	// PublicKey is what other members need to check this member's tokens. They must have it before the first token is handed out. It is nil
	// if they need nothing.
	PublicKey() ed25519.PublicKey
	// Run takes up changed files until ctx ends.
	Run(ctx context.Context)
	// Problems says what an operator has to correct, and how. There are none as long as all is well.
	Problems() []string
}

var (
	// ErrInvalid is about a token that is over, or was never one. Its client has to log in again.
	ErrInvalid = errors.New("invalid auth token")
	// ErrUnknownKey is about a token whose key this member does not know. The key may be on its way: only after a linearizable read the
	// token is invalid.
	ErrUnknownKey = errors.New("auth token is signed with a key that this member does not know")
	// ErrNotIssued answers logins on a member that has nothing to sign with.
	ErrNotIssued = errors.New("this member does not issue tokens")
)

var (
	errMalformed = fmt.Errorf("%w: it is malformed", ErrInvalid)
	errSignature = fmt.Errorf("%w: its signature is invalid", ErrInvalid)
	errTime      = fmt.Errorf("%w: it has expired, or a wall clock is wrong", ErrInvalid)
)

// Clock tells the time. That of package env is one.
type Clock interface {
	// Now is the time since some moment. Nobody can set it.
	Now() time.Duration
	// Wall is what other machines agree about, more or less.
	Wall() time.Time
}
