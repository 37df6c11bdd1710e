package token

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	for _, c := range []struct {
		value string
		want  Settings
	}{
		{"simple", Settings{kind: kindSimple, ttl: 5 * time.Minute}},
		{"", Settings{ttl: 5 * time.Minute}},
		{"jwt,pub-key=app.pub,priv-key=app.key,sign-method=RS512,ttl=10m",
			Settings{kind: kindJWT, publicKey: "app.pub", privateKey: "app.key", method: "RS512", ttl: 10 * time.Minute}},
		{"jwt,sign-method=ES256,pub-key=a=b.pub", Settings{kind: kindJWT, publicKey: "a=b.pub", method: "ES256", ttl: 5 * time.Minute}},
		{"jwt,sign-method=HS256,priv-key=secret,pub-key=,ttl=",
			Settings{kind: kindJWT, privateKey: "secret", method: "HS256", ttl: 5 * time.Minute}},
	} {
		if got, err := Parse(c.value); got != c.want || err != nil {
			t.Errorf("%q: %+v, %v", c.value, got, err)
		}
	}
}

func TestParseErrors(t *testing.T) {
	for value, want := range map[string]string{
		"jwtt":              "unknown token type \"jwtt\": use simple, or jwt with its options",
		"simple,ttl=5m":     "\"simple\" takes no options: remove \"ttl=5m\", which etcd ignores, and set --auth-token-ttl",
		",":                 `"" takes no options`,
		"jwt":               "sign-method is missing: use one of RS256, RS384",
		"jwt,":              "sign-method is missing",
		"jwt,pubkey=k":      `the option "pubkey" is unknown: did you mean pub-key?`,
		"jwt,issuer=k":      "the option \"issuer\" is unknown: the options are pub-key, priv-key, sign-method, ttl",
		"jwt,pub-key=k,":    `the option "" is unknown`,
		"jwt,pub-key":       "pub-key has no value: write pub-key=VALUE",
		"jwt,ttl=1m,ttl=1m": "ttl is set twice",

		"jwt,priv-key=k,sign-method=RS1":            `sign-method "RS1" is unknown: use one of RS256,`,
		"jwt,priv-key=k,sign-method=none":           `sign-method "none" is unknown`,
		"jwt,sign-method=RS256":                     "priv-key is missing: set it to the file of the signing key",
		"jwt,sign-method=HS256,pub-key=k":           "priv-key is missing: HS256 signs and verifies tokens with the secret in that file",
		"jwt,priv-key=k,sign-method=RS256,ttl=600":  "ttl \"600\" is not a duration: write it with a unit, as in 10m",
		"jwt,priv-key=k,sign-method=RS256,ttl=-5m":  "ttl -5m is too short: the minimum is 1s",
		"jwt,priv-key=k,sign-method=RS256,ttl=10ms": "ttl 10ms is too short",
	} {
		_, err := Parse(value)
		if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: %v", value, err)
		}
	}
}

// TestNone: with an empty --auth-token nobody gets in by a password.
func TestNone(t *testing.T) {
	users := newStore(t, "ann")
	tokens := open(t, "", Member{Clock: newClock()})
	if text, err := tokens.Issue(users.statement("ann"), users.State); text != "" || !errors.Is(err, ErrNotIssued) {
		t.Errorf("%q, %v", text, err)
	}
	wantError(t, tokens, "", ErrInvalid)
	if tokens.PublicKey() != nil {
		t.Error("has a key")
	}
}
