package login

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/server/token"
)

// remembered is how long a right password need not be checked again.
const remembered = 300 * time.Second

// proofOf is what a login comes with: somebody's name and password, and the credentials for which they are checked.
type proofOf struct {
	name        string
	credentials string
	password    string
}

// proof stands for a proofOf. Equal ones have the same, and without the key nobody can tell which password it was.
type proof [sha256.Size]byte

// proofs knows which checks are under way, and which have succeeded lately. Each of those has cost a run of bcrypt, so there are never many.
type proofs struct {
	clock token.Clock
	seal  func(proofOf) proof // keeps the key out of whatever prints this

	mu      sync.Mutex
	running map[proof]*check
	right   map[proof]time.Duration // until when it is remembered
	order   []proof                 // of right
}

// check is one run of bcrypt. Its result may be read once it is done.
type check struct {
	done  chan struct{}
	right bool
	err   error
}

func newProofs(clock token.Clock) *proofs {
	key := make([]byte, sha256.Size)
	rand.Read(key)
	return &proofs{
		clock: clock, running: map[proof]*check{}, right: map[proof]time.Duration{},
		seal: func(of proofOf) (p proof) {
			h := hmac.New(sha256.New, key)
			var numbers [16]byte
			binary.BigEndian.PutUint64(numbers[:], uint64(len(of.credentials)))
			binary.BigEndian.PutUint64(numbers[8:], uint64(len(of.name)))
			h.Write(numbers[:])
			h.Write([]byte(of.credentials))
			h.Write([]byte(of.name))
			h.Write([]byte(of.password))
			h.Sum(p[:0])
			return p
		},
	}
}

// check reports whether a password is right. It calls compare unless the answer is known, or somebody else is finding it out.
func (p *proofs) check(ctx context.Context, of proofOf, compare func() (bool, error)) (right bool, err error) {
	sealed := p.seal(of)
	for {
		c, mine := p.begin(sealed)
		if mine {
			defer p.end(sealed, c)
			c.right, c.err = compare()
			return c.right, c.err
		}
		select {
		case <-c.done:
		case <-ctx.Done():
			return false, ctx.Err()
		}
		if c.err == nil || errors.Is(c.err, ErrBusy) {
			return c.right, c.err
		} // otherwise its client went away
	}
}

// begin returns the check of a proof. If it is mine, the caller has to carry it out.
func (p *proofs) begin(sealed proof) (c *check, mine bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if until, ok := p.right[sealed]; ok && p.clock.Now() < until {
		return known, false
	}
	if c = p.running[sealed]; c != nil {
		return c, false
	}
	c = &check{done: make(chan struct{}), err: context.Canceled} // which stays if compare does not return
	p.running[sealed] = c
	return c, true
}

// known is the check of all passwords that are remembered.
var known = func() *check {
	c := &check{done: make(chan struct{}), right: true}
	close(c.done)
	return c
}()

func (p *proofs) end(sealed proof, c *check) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.clock.Now()
	for len(p.order) > 0 && now >= p.right[p.order[0]] {
		delete(p.right, p.order[0])
		p.order = p.order[1:]
	}
	if c.right {
		p.right[sealed] = now + remembered
		p.order = append(p.order, sealed)
	}
	delete(p.running, sealed)
	close(c.done)
}
