package token

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// A member whose JWT key differs from the issuer's logs that once a minute, without the token.
func TestDifferentKeysAreLogged(t *testing.T) {
	f, users, clock := newFolder(t), newStore(t, "ann"), newClock()
	member := func(name string) *webTokens {
		secret := f.write(name, []byte(strings.Repeat(name, 32)))
		return open(t, "jwt,sign-method=HS256,priv-key="+secret, Member{Clock: clock}).(*webTokens)
	}
	a, b := member("a"), member("b")
	var log bytes.Buffer
	b.logger = hclog.New(&hclog.LoggerOptions{Output: &log})
	text := issue(t, a, users.statement("ann"), users.State)
	for want := 1; want <= 2; want++ {
		for range 3 {
			wantError(t, b, text, ErrInvalid)
		}
		if got := strings.Count(log.String(), "same keys"); got != want || strings.Contains(log.String(), text) {
			t.Fatalf("%d warnings, want %d, none with the token:\n%s", got, want, &log)
		}
		clock.pass(signatureWarningInterval)
	}
	if problems := b.Problems(); problems != nil {
		t.Errorf("a client's token causes problems in the status: %q", problems)
	}
}
