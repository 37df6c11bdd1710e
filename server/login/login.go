// Package login checks names and passwords.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Invariants:
//
//   - Whoever logs in knows the password of a user of the newest state. A password that was changed meanwhile does not count, nor does one
//     that was checked before and is remembered.
//   - A wrong password, an empty one, an unknown user and one without a password take the same time and get the same error.
//   - bcrypt runs on the caller's goroutine, and on half of the processors at most.
//   - No password outlives the call that has it, and none is in an error or a log. What is remembered is an HMAC with a key of this process.
package login

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"

	"golang.org/x/crypto/bcrypt"

	"github.com/quorumkv/quorumkv/server/token"
	"github.com/quorumkv/quorumkv/storage/auth"
)

var (
	// ErrFailed does not say what is wrong, so that nobody learns who exists. Its text is etcd's.
	ErrFailed = errors.New("authentication failed, invalid user ID or password")
	// ErrBusy asks the client to try again.
	ErrBusy = errors.New("too many password checks are queued: try again")
	// ErrTooLong is about a new password. Its text is the one that etcd's clients get.
	ErrTooLong = bcrypt.ErrPasswordTooLong
)

// mostBytes is how much of a password bcrypt looks at.
const mostBytes = 72

// Checker checks the passwords of one member. All methods may be called from any goroutine.
type Checker struct {
	cost       int
	processors *processors
	proofs     *proofs
}

// New returns a checker that makes new hashes with a cost (--bcrypt-cost). As in etcd, one that bcrypt does not know stands for 10.
func New(cost int, clock token.Clock) *Checker {
	if cost < bcrypt.MinCost || cost > bcrypt.MaxCost {
		cost = bcrypt.DefaultCost
	}
	return &Checker{cost: cost, processors: newProcessors(), proofs: newProofs(clock)}
}

// Check returns the statement for a token if the password is that of the user in the newest state, which the function returns. Otherwise the
// error is [ErrFailed], [ErrBusy] or that of ctx.
func (c *Checker) Check(ctx context.Context, state func() *auth.State, name, password string) (token.Statement, error) {
	password = password[:min(len(password), mostBytes)] // as bcrypt does
	for {
		s := state()
		u := s.User(name)
		right, err := c.proofs.check(ctx, proofOf{name, credentials(u), password}, func() (right bool, err error) {
			err = c.processors.run(ctx, func() { right = compare(c.hashOf(s, u), password) && !empty(password) })
			return right, err
		})
		if err != nil {
			return token.Statement{}, err
		}
		now := state()
		switch {
		case credentials(now.User(name)) != credentials(u): // bcrypt takes its time
			continue
		case !right:
			return token.Statement{}, ErrFailed
		}
		return token.Statement{User: name, Revision: now.Revision}, nil
	}
}

// credentials tells this user, with this password, from all others of the name; "" without a user. The auth revision alone would not,
// because a diverged state and its replacement can have different passwords at one revision.
func credentials(u *auth.User) string {
	if u == nil {
		return ""
	}
	return fmt.Sprintf("%d %s", u.Credentials, u.Hash)
}

// Hash returns the HashedPassword of a request for a new password. An empty password has none, and nobody can log in with it.
func (c *Checker) Hash(ctx context.Context, password string) (string, error) {
	switch {
	case empty(password):
		return "", nil
	case len(password) > mostBytes:
		return "", ErrTooLong
	}
	var hash []byte
	var failed error
	if err := c.processors.run(ctx, func() { hash, failed = bcrypt.GenerateFromPassword([]byte(password), c.cost) }); err != nil {
		return "", err
	}
	return base64.StdEncoding.EncodeToString(hash), failed
}

// Rehash is like Hash, but returns the user's current hash if neither the password nor the cost changes. The user may be nil.
func (c *Checker) Rehash(ctx context.Context, u *auth.User, password string) (string, error) {
	hashed, err := c.Hash(ctx, password)
	if err != nil || hashed == "" || u == nil {
		return hashed, err
	}
	err = c.processors.run(ctx, func() {
		if cost, _ := bcrypt.Cost(u.Hash); cost == c.cost && compare(u.Hash, password) {
			hashed = base64.StdEncoding.EncodeToString(u.Hash)
		}
	})
	return hashed, err
}
