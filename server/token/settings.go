package token

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/cli/spelling"
	"github.com/quorumkv/quorumkv/storage/auth"
)

// defaultTTL is how long tokens count unless a setting says otherwise.
const defaultTTL = 5 * time.Minute

// Names of the options of jwt.
const (
	optPublicKey  = "pub-key"
	optPrivateKey = "priv-key"
	optMethod     = "sign-method"
	optTTL        = "ttl"
)

var jwtOptions = []string{optPublicKey, optPrivateKey, optMethod, optTTL}

// Settings are what --auth-token says.
type Settings struct {
	kind                  kind
	publicKey, privateKey string // files; "" if not given
	method                string
	ttl                   time.Duration // of JWTs
}

type kind string

const (
	kindSimple kind = "simple"
	kindJWT    kind = "jwt"
	kindNone   kind = "" // passwords are of no use: users are known by their certificates
)

// Parse reads the value of --auth-token, which has etcd's syntax: a kind of token, and for jwt its options. It looks at no file. Its errors
// name the option, and leave the flag to the caller.
func Parse(value string) (Settings, error) {
	name, rest, more := strings.Cut(value, ",")
	s := Settings{kind: kind(name), ttl: defaultTTL}
	switch s.kind {
	case kindSimple, kindNone:
		if more && s.kind == kindSimple && strings.Contains(rest, optTTL+"=") {
			return s, fmt.Errorf("%q takes no options: remove %q, which etcd ignores, and set --auth-token-ttl in seconds", name, rest)
		}
		if more {
			return s, fmt.Errorf("%q takes no options: remove %q", name, rest)
		}
		return s, nil
	case kindJWT:
		options, err := parseOptions(rest)
		if err == nil {
			err = s.setJWT(options)
		}
		return s, err
	}
	return s, fmt.Errorf("unknown token type %q: use simple, or jwt with its options", name)
}

// parseOptions reads NAME=VALUE,NAME=VALUE.
func parseOptions(text string) (map[string]string, error) {
	options := map[string]string{}
	if text == "" {
		return options, nil
	}
	for option := range strings.SplitSeq(text, ",") {
		name, value, ok := strings.Cut(option, "=")
		_, twice := options[name]
		switch {
		case !slices.Contains(jwtOptions, name):
			if near := spelling.Nearest(name, jwtOptions); near != "" {
				return nil, fmt.Errorf("the option %q is unknown: did you mean %s?", name, near)
			}
			return nil, fmt.Errorf("the option %q is unknown: the options are %s", name, strings.Join(jwtOptions, ", "))
		case !ok:
			return nil, fmt.Errorf("%s has no value: write %s=VALUE", name, name)
		case twice:
			return nil, fmt.Errorf("%s is set twice", name)
		}
		options[name] = value
	}
	return options, nil
}

func (s *Settings) setJWT(options map[string]string) error {
	s.publicKey, s.privateKey, s.method = options[optPublicKey], options[optPrivateKey], options[optMethod]
	if ttl := options[optTTL]; ttl != "" {
		var err error
		if s.ttl, err = time.ParseDuration(ttl); err != nil {
			return fmt.Errorf("%s %q is not a duration: write it with a unit, as in 10m", optTTL, ttl)
		}
		if s.ttl < time.Second {
			return fmt.Errorf("%s %s is too short: the minimum is 1s", optTTL, ttl)
		}
	}
	switch {
	case s.method == "":
		return fmt.Errorf("%s is missing: use one of %s", optMethod, strings.Join(methods, ", "))
	case !slices.Contains(methods, s.method):
		return fmt.Errorf("%s %q is unknown: use one of %s", optMethod, s.method, strings.Join(methods, ", "))
	case s.privateKey == "" && secret(s.method):
		return fmt.Errorf("%s is missing: %s signs and verifies tokens with the secret in that file", optPrivateKey, s.method)
	case s.privateKey == "" && s.publicKey == "":
		return fmt.Errorf("%s is missing: set it to the file of the signing key, or set only %s on a member that only verifies tokens",
			optPrivateKey, optPublicKey)
	}
	return nil
}

// Member is what tokens need of the member that issues and checks them.
type Member struct {
	ID    uint64
	Clock Clock
	// TTL (--auth-token-ttl) is that of simple tokens; 0 stands for 5 minutes, as in etcd.
	TTL time.Duration
	// Keys returns the public keys of a member, from the newest replicated state that this member has.
	Keys func(member uint64) []ed25519.PublicKey
	// PeerWall, unless nil, returns the present time on another member's wall clock, if it is known.
	PeerWall func(member uint64) (time.Time, bool)
	Logger   hclog.Logger
}

// Open makes the tokens that the settings ask for.
func (s Settings) Open(m Member) (Tokens, error) {
	switch s.kind {
	case kindSimple:
		return newSimple(m)
	case kindJWT:
		return newJWT(s, m)
	}
	return none{}, nil
}

// none refuses everybody who comes without a certificate.
type none struct{ fixed }

func (none) Issue(Statement, *auth.State) (string, error) {
	return "", fmt.Errorf("%w: --auth-token is empty, so users must authenticate with client certificates", ErrNotIssued)
}

func (none) Check(string) (Statement, error) { return Statement{}, ErrInvalid }

func (none) PublicKey() ed25519.PublicKey { return nil }
