package token

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func wantError(t testing.TB, by Tokens, text string, want error) {
	t.Helper()
	if s, err := by.Check(text); !errors.Is(err, want) || s != (Statement{}) {
		t.Errorf("%v, %v; want %v", s, err, want)
	}
}

// TestAnotherMember: a member that does not know the issuer's clock accepts a token if the clocks differ by at most ttl.
func TestAnotherMember(t *testing.T) {
	c, users := cluster{}, newStore(t, "ann")
	clock := newClock()
	a := c.run(t, 1, clock)
	text, ann := issue(t, a, users.statement("ann"), users.State), users.statement("ann")
	wantValid(t, a, text, ann)
	for _, ahead := range []time.Duration{0, ttl, -ttl} {
		other := newClock()
		other.set(ahead)
		wantValid(t, c.run(t, 2, other), text, ann)
	}
	for _, ahead := range []time.Duration{ttl + time.Second, -ttl - time.Second} {
		other := newClock()
		other.set(ahead)
		wantError(t, c.run(t, 2, other), text, ErrInvalid)
	}
}

// A token's age is measured on its issuer's clock: a wrong clock on the checking member neither rejects it early nor accepts it late.
func TestIssuersClockDecides(t *testing.T) {
	for _, ahead := range []time.Duration{ttl + time.Minute, -ttl - time.Minute, -60 * 365 * 24 * time.Hour} {
		c, users, issuers, own := cluster{}, newStore(t, "ann"), newClock(), newClock()
		own.set(ahead)
		checker := func() Tokens {
			return open(t, "simple", Member{
				ID: 2, Clock: own, TTL: ttl, Keys: func(id uint64) []ed25519.PublicKey { return c[id] },
				PeerWall: func(id uint64) (time.Time, bool) { return issuers.Wall(), id == 1 },
			})
		}
		text := issue(t, c.run(t, 1, issuers), users.statement("ann"), users.State)
		for _, step := range []time.Duration{0, ttl} {
			issuers.pass(step)
			own.pass(step)
			wantValid(t, checker(), text, users.statement("ann"))
		}
		issuers.pass(time.Second)
		own.pass(time.Second)
		wantError(t, checker(), text, ErrInvalid)
	}
}

// TestKeyOnItsWay: a key that has not arrived is told from a wrong signature, also if the member had a key before.
func TestKeyOnItsWay(t *testing.T) {
	c, users, clock := cluster{}, newStore(t, "ann"), newClock()
	b := c.run(t, 2, clock)
	for run := range 3 {
		a := c.runUnknown(t, 1, clock)
		text := issue(t, a, users.statement("ann"), users.State)
		wantError(t, b, text, ErrUnknownKey)
		if _, err := b.Check(text); errors.Is(err, ErrInvalid) {
			t.Errorf("run %d: %v: is final", run, err)
		}
		c[1] = append(c[1], a.PublicKey())
		wantValid(t, b, text, users.statement("ann"))
	}
}

// TestRestart: a token survives the restart of the member that issued it, as long as it is young.
func TestRestart(t *testing.T) {
	c, users, clock := cluster{}, newStore(t, "ann"), newClock()
	text := issue(t, c.run(t, 1, clock), users.statement("ann"), users.State)
	clock.pass(ttl)
	wantValid(t, c.run(t, 1, clock), text, users.statement("ann"))
	clock.pass(time.Second)
	wantError(t, c.run(t, 1, clock), text, ErrInvalid)
}

// TestLastUse: on a member that remembers it a token ends a time after its last use.
func TestLastUse(t *testing.T) {
	c, users, clock := cluster{}, newStore(t, "ann"), newClock()
	a, b := c.run(t, 1, clock), c.run(t, 2, clock)
	text := issue(t, a, users.statement("ann"), users.State)
	for range 5 {
		clock.pass(ttl)
		wantValid(t, a, text, users.statement("ann"))
	}
	wantError(t, b, text, ErrInvalid)
	clock.pass(ttl + 1)
	wantError(t, a, text, ErrInvalid)
}

// TestClockIsSet: a member's wall clock jumps. Tokens that it remembers go on, and a login leads to one that counts elsewhere.
func TestClockIsSet(t *testing.T) {
	for _, jump := range []time.Duration{-24 * time.Hour, 24 * time.Hour} {
		t.Run(jump.String(), func(t *testing.T) {
			c, users, clock := cluster{}, newStore(t, "ann"), newClock()
			a := c.run(t, 1, clock)
			text := issue(t, a, users.statement("ann"), users.State)
			clock.set(jump)
			wantValid(t, a, text, users.statement("ann"))
			b := c.run(t, 2, clock)
			wantError(t, b, text, ErrInvalid)
			next := issue(t, a, users.statement("ann"), users.State)
			wantValid(t, b, next, users.statement("ann"))
			clock.pass(ttl + 1)
			for _, old := range []string{text, next} {
				wantError(t, a, old, ErrInvalid)
				wantError(t, b, old, ErrInvalid)
			}
		})
	}
}

// Every login returns a token that the other members accept for the full ttl, however recently the user logged in before.
func TestLoginGivesFullLifetime(t *testing.T) {
	c, users, clock := cluster{}, newStore(t, "ann"), newClock()
	a := c.run(t, 1, clock)
	for _, pause := range []time.Duration{0, 300 * time.Millisecond, time.Second, ttl / 3} {
		clock.pass(pause)
		text := issue(t, a, users.statement("ann"), users.State)
		later := &testClock{wall: clock.Wall().Add(ttl)}
		wantValid(t, c.run(t, 2, later), text, users.statement("ann"))
	}
}

// A second login leaves the first token valid, and a recreated user never gets the token of its predecessor.
func TestLoginAgain(t *testing.T) {
	c, users, clock := cluster{}, newStore(t, "ann"), newClock()
	a := c.run(t, 1, clock)
	login := func() string { return issue(t, a, users.statement("ann"), users.State) }
	first := login()
	users.add("ben") // raises the auth revision
	clock.pass(ttl / 2)
	second := login()
	wantValid(t, a, first, Statement{"ann", 2})
	wantValid(t, a, second, Statement{"ann", 3})

	users.remove("ann")
	users.add("ann")
	third := login()
	if third == second {
		t.Error("a new user gets the token of a deleted one")
	}
	wantValid(t, a, third, users.statement("ann"))
	if other := issue(t, a, users.statement("ben"), users.State); slices.Contains([]string{first, second, third}, other) {
		t.Error("two users have the same token")
	}
}

// TestAnotherUserOfThatName: a token of a deleted user is a true statement, and does not count.
func TestAnotherUserOfThatName(t *testing.T) {
	c, users, clock := cluster{}, newStore(t, "ann"), newClock()
	a, b := c.run(t, 1, clock), c.run(t, 2, clock)
	text := issue(t, a, users.statement("ann"), users.State)
	wantCounts := func(want bool) {
		t.Helper()
		for _, m := range []Tokens{a, b} {
			s, err := m.Check(text)
			if err != nil || users.StillIs(s.User, s.Revision) != want {
				t.Errorf("%v, %v; want that it counts: %t", s, err, want)
			}
		}
	}
	wantCounts(true)
	users.remove("ann")
	wantCounts(false)
	users.add("ann")
	wantCounts(false)
}

// TestManyTokens: a member forgets the tokens that were used least recently, whether there are too many or they are too long.
func TestManyTokens(t *testing.T) {
	for name, c := range map[string]struct{ text, fit int }{"many": {10, mostTokens}, "long": {1 << 20, mostBytes >> 20}} {
		t.Run(name, func(t *testing.T) {
			m := newMemory[int](newClock(), ttl)
			body := strings.Repeat("x", c.text)
			text := func(i int) string { return fmt.Sprintf("%08d", i) + body[8:] }
			for i := range c.fit {
				m.add(text(i), i)
			}
			if got, ok := m.of(text(0)); got != 0 || !ok {
				t.Fatalf("%d, %t", got, ok)
			}
			m.add(text(c.fit), c.fit)
			if _, ok := m.of(text(1)); ok {
				t.Error("remembers the one that was used least recently")
			}
			for _, i := range []int{0, 2, c.fit} {
				if got, ok := m.of(text(i)); got != i || !ok {
					t.Errorf("%d: %d, %t", i, got, ok)
				}
			}
			if len(m.tokens) != c.fit || m.order.Len() != c.fit || m.bytes != c.fit*c.text {
				t.Errorf("%d tokens, %d in order, %d bytes", len(m.tokens), m.order.Len(), m.bytes)
			}
		})
	}
}

// TestUnusedTokensAreDropped, also if nobody ever shows them again.
func TestUnusedTokensAreDropped(t *testing.T) {
	clock := newClock()
	m := newMemory[int](clock, ttl)
	for i := range 100 {
		m.add(fmt.Sprint(i), i)
	}
	clock.pass(ttl + 1)
	m.add("new", 0)
	if len(m.tokens) != 1 || m.order.Len() != 1 || m.bytes != 3 {
		t.Errorf("%d tokens, %d bytes", len(m.tokens), m.bytes)
	}
	m.add(strings.Repeat("x", mostBytes+1), 0)
	if len(m.tokens) != 0 || m.bytes != 0 {
		t.Errorf("%d tokens, %d bytes after one that is too long for all", len(m.tokens), m.bytes)
	}
}

// TestForgeries: whoever has a token cannot make another one of it.
func TestForgeries(t *testing.T) {
	c, users, clock := cluster{}, newStore(t, "ann"), newClock()
	a, b := c.run(t, 1, clock), c.run(t, 2, clock)
	c[3] = []ed25519.PublicKey{b.PublicKey()[:5]} // no key, and no reason to panic
	text := issue(t, a, users.statement("ann"), users.State)
	raw, err := encoding.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	for i := range raw {
		for bit := range 8 {
			forged := slices.Clone(raw)
			forged[i] ^= 1 << bit
			if s, err := b.Check(encoding.EncodeToString(forged)); err == nil {
				t.Fatalf("bit %d of byte %d: %v", bit, i, s)
			}
		}
	}
	for _, other := range []string{
		"", "x", text[1:], text[:len(text)-1], text + "A", text + "=", text + "\n", text[:4] + "\r\n" + text[4:], " " + text, strings.ToUpper(text),
	} {
		wantError(t, b, other, ErrInvalid)
	}
	own := claim{Statement: Statement{"root", 2}, key: [4]byte(a.PublicKey()), member: 1, issued: clock.Wall().Unix()}
	message := own.encode()
	wantError(t, a, encoding.EncodeToString(append(message, b.sign(message)...)), ErrInvalid)
	wantValid(t, b, text, users.statement("ann"))
}

// TestTokenIsSafeInAHeader, whatever the name.
func TestTokenIsSafeInAHeader(t *testing.T) {
	a := cluster{}.run(t, 1, newClock())
	name := "ann\r\n\x00\xff: 名"
	users := newStore(t, name)
	text := issue(t, a, users.statement(name), users.State)
	if strings.Trim(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_") != "" || len(text) > 160 {
		t.Errorf("%d bytes: %q", len(text), text)
	}
}

// TestMemberKeepsItsKey: nothing that prints a member's tokens shows the key, or a token.
func TestMemberKeepsItsKey(t *testing.T) {
	users := newStore(t, "ann")
	a := cluster{}.run(t, 1, newClock())
	text := issue(t, a, users.statement("ann"), users.State)
	printed := fmt.Sprintf("%+v", a)
	public := strings.Trim(fmt.Sprint([]byte(a.PublicKey())), "[]") // which is a part of the private one, too
	if strings.Count(printed, public) != 1 || strings.Contains(printed, text) {
		t.Error(printed)
	}
}

// TestLoginsAtTheSameTime lead to one token for each user.
func TestLoginsAtTheSameTime(t *testing.T) {
	c, clock := cluster{}, newClock()
	users := newStore(t, "ann", "ben")
	a, b := c.run(t, 1, clock), c.run(t, 2, clock)
	var all sync.WaitGroup
	var texts sync.Map
	for i := range 64 {
		all.Go(func() {
			s := users.statement([]string{"ann", "ben"}[i%2])
			text, err := a.Issue(s, users.State)
			if err != nil {
				t.Error(err)
			}
			texts.Store(text, true)
			for range 50 {
				wantValid(t, a, text, s)
				wantValid(t, b, text, s)
			}
		})
	}
	all.Wait()
	n := 0
	for range texts.Range {
		n++
	}
	if n != 2 {
		t.Errorf("%d tokens for 2 users", n)
	}
}
