package login

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/goleak"
	"golang.org/x/crypto/bcrypt"

	"github.com/quorumkv/quorumkv/server/token"
	"github.com/quorumkv/quorumkv/storage/auth"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testClock stands still unless it is told to go on. Nothing here asks for the wall clock.
type testClock struct{ now atomic.Int64 }

func (c *testClock) Now() time.Duration   { return time.Duration(c.now.Load()) }
func (c *testClock) Wall() time.Time      { panic("the wall clock may jump") }
func (c *testClock) pass(d time.Duration) { c.now.Add(int64(d)) }

// store has the users of a member. Its newest state may be asked for from any goroutine.
type store struct {
	testing.TB
	checker *Checker // makes the hashes
	newest  atomic.Pointer[auth.State]
}

func newStore(t testing.TB, c *Checker) *store {
	s := &store{TB: t, checker: c}
	s.newest.Store(auth.New())
	return s
}

func (s *store) state() *auth.State { return s.newest.Load() }

func (s *store) take(c auth.Change, err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
	s.newest.Store(c.State)
}

func (s *store) hash(password string) string {
	s.Helper()
	hash, err := s.checker.Hash(context.Background(), password)
	if err != nil {
		s.Fatal(err)
	}
	return hash
}

func (s *store) add(name, password string) {
	s.Helper()
	s.take(s.state().UserAdd(&etcdserverpb.AuthUserAddRequest{Name: name, HashedPassword: s.hash(password)}))
}

func (s *store) change(name, password string) {
	s.Helper()
	s.take(s.state().UserChangePassword(&etcdserverpb.AuthUserChangePasswordRequest{Name: name, HashedPassword: s.hash(password)}))
}

func (s *store) remove(name string) {
	s.Helper()
	s.take(s.state().UserDelete(&etcdserverpb.AuthUserDeleteRequest{Name: name}))
}

func (s *store) login(name, password string) (token.Statement, error) {
	return s.checker.Check(context.Background(), s.state, name, password)
}

func (s *store) wantRight(name, password string) {
	s.Helper()
	if got, err := s.login(name, password); got != (token.Statement{User: name, Revision: s.state().Revision}) || err != nil {
		s.Errorf("%s with %q: %v, %v", name, password, got, err)
	}
}

func (s *store) wantWrong(name, password string) {
	s.Helper()
	if got, err := s.login(name, password); got != (token.Statement{}) || err != ErrFailed {
		s.Errorf("%s with %q: %v, %v", name, password, got, err)
	}
}

// withoutProcessors calls f while each login that needs bcrypt is told to try again.
func withoutProcessors(c *Checker, f func()) {
	for range cap(c.processors.used) {
		c.processors.used <- struct{}{}
	}
	c.processors.waiting.Add(mostWaiting)
	f()
	c.processors.waiting.Add(-mostWaiting)
	for range cap(c.processors.used) {
		<-c.processors.used
	}
}

// newQuick returns a checker and its clock. bcrypt takes a millisecond.
func newQuick() (*Checker, *testClock) {
	clock := new(testClock)
	return New(bcrypt.MinCost, clock), clock
}

func TestCheck(t *testing.T) {
	c, _ := newQuick()
	s := newStore(t, c)
	long := strings.Repeat("x", 72)
	s.add("ann", "secret")
	s.add("lon", long)
	s.add("nil", "")
	s.take(s.state().UserAdd(&etcdserverpb.AuthUserAddRequest{Name: "tls", Options: &authpb.UserAddOptions{NoPassword: true}}))
	empty, err := bcrypt.GenerateFromPassword(nil, bcrypt.MinCost) // as etcd stores an empty password
	if err != nil {
		t.Fatal(err)
	}
	s.take(s.state().UserAdd(&etcdserverpb.AuthUserAddRequest{Name: "old", HashedPassword: base64.StdEncoding.EncodeToString(empty)}))
	for range 2 { // the second time from memory
		s.wantRight("ann", "secret")
		s.wantRight("lon", long)
		s.wantRight("lon", long+"y") // which bcrypt does not see, so it is right on etcd as well
		for _, name := range []string{"ann", "lon", "nil", "tls", "old", "who", ""} {
			for _, password := range []string{"", "x", "secret ", "secre", "\x00", long[1:]} {
				s.wantWrong(name, password)
			}
		}
	}
}

// TestSameTime: nobody learns by a clock who exists. Whoever is wrong costs one run of bcrypt with the cost of all others, also if the hashes
// come from elsewhere and cost more than those made here.
func TestSameTime(t *testing.T) {
	clock := new(testClock)
	s := newStore(t, New(6, clock))
	for name, password := range map[string]string{"root": "secret", "ann": "secret", "nil": ""} {
		s.add(name, password)
	}
	s.checker = New(bcrypt.MinCost, clock)
	for _, name := range []string{"ann", "nil", "who"} {
		hash := s.checker.hashOf(s.state(), s.state().User(name))
		if cost, err := bcrypt.Cost(hash); cost != 6 || err != nil {
			t.Errorf("%s: cost %d, %v", name, cost, err)
		}
		if err := bcrypt.CompareHashAndPassword(hash, []byte("wrong")); err != bcrypt.ErrMismatchedHashAndPassword { // others come at once
			t.Errorf("%s: %v", name, err)
		}
		for _, password := range []string{"", "\x00", "wrong"} {
			withoutProcessors(s.checker, func() {
				if _, err := s.login(name, password); err != ErrBusy {
					t.Errorf("%s with %q needs no bcrypt: %v", name, password, err)
				}
			})
			s.wantWrong(name, password)
		}
	}
}

// TestChangedDuringTheCheck: what counts is the password of the newest state when the check ends.
func TestChangedDuringTheCheck(t *testing.T) {
	for name, change := range map[string]func(s *store){
		"password": func(s *store) { s.change("ann", "new") },
		"user":     func(s *store) { s.remove("ann"); s.add("ann", "new") },
	} {
		t.Run(name, func(t *testing.T) {
			for _, password := range []string{"old", "new"} {
				c, _ := newQuick()
				s := newStore(t, c)
				s.add("ann", "old")
				asked := 0
				got, err := c.Check(t.Context(), func() *auth.State {
					if asked++; asked == 2 {
						change(s)
					}
					return s.state()
				}, "ann", password)
				if password == "old" && err != ErrFailed || password == "new" && (err != nil || got.Revision != s.state().Revision) {
					t.Errorf("%s: %v, %v", password, got, err)
				}
			}
		})
	}
	t.Run("deleted", func(t *testing.T) {
		c, _ := newQuick()
		s := newStore(t, c)
		s.add("ann", "old")
		asked := 0
		if got, err := c.Check(t.Context(), func() *auth.State {
			if asked++; asked == 2 {
				s.remove("ann")
			}
			return s.state()
		}, "ann", "old"); err != ErrFailed {
			t.Errorf("%v, %v", got, err)
		}
	})
}

// TestRemembered: a right password is checked again after a while, and as soon as the user has another one or is somebody else.
func TestRemembered(t *testing.T) {
	c, clock := newQuick()
	s := newStore(t, c)
	s.add("ann", "secret")
	wantKnown := func(want bool, when string) {
		t.Helper()
		known := true
		withoutProcessors(c, func() {
			if _, err := s.login("ann", "secret"); err == ErrBusy {
				known = false
			} else if err != nil {
				t.Error(err)
			}
		})
		if known != want {
			t.Errorf("remembers the password %s: %t", when, known)
		}
		s.wantRight("ann", "secret")
	}
	wantKnown(false, "before the first login")
	clock.pass(remembered - 1)
	s.add("ben", "")
	wantKnown(true, "shortly after")
	clock.pass(1)
	wantKnown(false, "too long after")
	s.change("ann", "other")
	s.wantWrong("ann", "secret")
	s.wantRight("ann", "other")
	s.change("ann", "secret")
	wantKnown(false, "after it was changed and changed back")
	s.remove("ann")
	s.wantWrong("ann", "secret")
	s.add("ann", "another")
	s.wantWrong("ann", "secret")
	clock.pass(remembered)
	s.wantRight("ann", "another")
	if p := c.proofs; len(p.right) != 1 || len(p.order) != 1 || len(p.running) != 0 {
		t.Errorf("remembers %d, %d in order, %d under way", len(p.right), len(p.order), len(p.running))
	}
}

// TestLoginsBesideChanges: many log in while their passwords change. Whoever gets in had the password of the revision that he is told.
func TestLoginsBesideChanges(t *testing.T) {
	const users, changes = 4, 60
	c, _ := newQuick()
	s := newStore(t, c)
	var passwords [users]atomic.Int64    // the newest, or the one that comes next
	history := map[uint64][users]int64{} // of the users' passwords, by revision
	note := func() {
		var all [users]int64
		for u := range users {
			all[u] = passwords[u].Load()
		}
		history[s.state().Revision] = all
	}
	for u := range users {
		s.add(fmt.Sprint(u), "0")
	}
	note()
	type success struct {
		user     int
		password int64
		revision uint64
	}
	var in sync.Map // of success
	var done atomic.Bool
	var all sync.WaitGroup
	for i := range 16 {
		all.Go(func() {
			for u := i % users; !done.Load(); u = (u + 1) % users {
				p := passwords[u].Load()
				got, err := s.login(fmt.Sprint(u), fmt.Sprint(p))
				if err == nil {
					in.Store(success{u, p, got.Revision}, true)
				} else if err != ErrFailed {
					t.Error(err)
				}
			}
		})
	}
	for i := range changes {
		u := i % users
		passwords[u].Add(1)
		s.change(fmt.Sprint(u), fmt.Sprint(passwords[u].Load()))
		note()
	}
	done.Store(true)
	all.Wait()
	n := 0
	for key := range in.Range {
		n++
		if got := key.(success); history[got.revision][got.user] != got.password {
			t.Errorf("%+v, but the passwords were %v", got, history[got.revision])
		}
	}
	if n == 0 {
		t.Error("nobody got in")
	}
}

// TestNothingIsPrinted: neither a checker that is at work nor its errors show a password, or the key of what it remembers.
func TestNothingIsPrinted(t *testing.T) {
	c, _ := newQuick()
	s := newStore(t, c)
	s.add("ann", "sesame")
	s.wantRight("ann", "sesame")
	_, wrong := s.login("ann", "sesame2")
	_, long := c.Hash(t.Context(), strings.Repeat("sesame", 20))
	stopped, stop := context.WithCancel(t.Context())
	stop()
	_, over := c.Check(stopped, s.state, "ann", "sesame3")
	var printed string
	if _, err := c.proofs.check(t.Context(), proofOf{"ann", "1", "sesame4"}, func() (bool, error) {
		printed = fmt.Sprintf("%+v %+v %+v", c, c.proofs, c.proofs.running)
		return false, nil
	}); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{printed, fmt.Sprint(wrong, long, over)} {
		if strings.Contains(text, "sesame") || strings.Contains(text, strings.Trim(fmt.Sprint([]byte("sesame")), "[]")) {
			t.Error(text)
		}
	}
}

func TestHash(t *testing.T) {
	c, _ := newQuick()
	for _, password := range []string{"x", "名\x00", strings.Repeat("x", 72)} {
		text, err := c.Hash(t.Context(), password)
		if err != nil {
			t.Fatal(err)
		}
		hash, err := base64.StdEncoding.DecodeString(text)
		if err != nil || bcrypt.CompareHashAndPassword(hash, []byte(password)) != nil {
			t.Errorf("%q: %q, %v", password, hash, err)
		}
	}
	if text, err := c.Hash(t.Context(), strings.Repeat("x", 73)); text != "" || err != ErrTooLong {
		t.Errorf("73 bytes: %q, %v", text, err)
	}
	for _, empty := range []string{"", "\x00", "\x00\x00"} {
		if text, err := c.Hash(t.Context(), empty); text != "" || err != nil {
			t.Errorf("%q: %q, %v", empty, text, err)
		}
	}
	for given, want := range map[int]int{0: 10, 3: 10, 4: 4, 12: 12, 31: 31, 32: 10} {
		if got := New(given, new(testClock)).cost; got != want {
			t.Errorf("cost %d becomes %d", given, got)
		}
	}
}

func TestRebuiltStateWithAnotherPassword(t *testing.T) {
	c, _ := newQuick()
	diverged, rebuilt := newStore(t, c), newStore(t, c)
	diverged.add("ann", "one")
	diverged.wantRight("ann", "one")
	rebuilt.add("ann", "two")
	rebuilt.wantWrong("ann", "one")
	rebuilt.wantRight("ann", "two")
}
