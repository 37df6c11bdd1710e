package transport

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	grpcpeer "google.golang.org/grpc/peer"
)

// A member says in the handshake at which URLs it can be reached. Whoever calls may say anything there, so this is the rule:
// what a member says is used to reach that member and no other, and only as its second choice, behind the URLs in the cluster's
// state. Each stream names whom it is for, and only that member takes it: a wrong URL leads nowhere.

const (
	// maxURLs and maxURLBytes bound what a member says. The longest path of a unix socket has 107 bytes, a host name 253.
	maxURLs     = 16
	maxURLBytes = 512
)

// sayURLs sorts out which of a member's own URLs others would understand.
func sayURLs(own []string) (said []address, left []string) {
	for _, raw := range own {
		if a, err := parseToldURL(raw); err == nil && len(said) < maxURLs {
			said = append(said, a)
		} else {
			left = append(left, raw)
		}
	}
	return said, left
}

func joinURLs(said []address) string {
	urls := make([]string, len(said))
	for i, a := range said {
		urls[i] = a.url
	}
	return strings.Join(urls, " ")
}

// parseURLs is the inverse of joinURLs, for text from anybody.
func parseURLs(text string) (told []address, err error) {
	if text == "" {
		return nil, nil // a member of a version that does not say it
	}
	if n := strings.Count(text, " ") + 1; n > maxURLs || len(text) > maxURLs*(maxURLBytes+1) {
		return nil, fmt.Errorf("%d URLs in %d bytes, want at most %d of %d bytes", n, len(text), maxURLs, maxURLBytes)
	}
	for raw := range strings.SplitSeq(text, " ") {
		a, err := parseToldURL(raw)
		if err != nil {
			return nil, err
		}
		told = append(told, a)
	}
	return told, nil
}

// parseToldURL takes only what has one way to be written and nothing to spare: SCHEME://HOST:PORT, or a socket's path.
func parseToldURL(raw string) (address, error) {
	wrong := func(what string) (address, error) { return address{}, fmt.Errorf("url %q: %s", raw, what) }
	if len(raw) > maxURLBytes {
		return address{}, fmt.Errorf("a url of %d bytes, want at most %d", len(raw), maxURLBytes)
	}
	a, err := parseAddress(raw)
	if err != nil {
		return address{}, err
	}
	a.told = true
	u, err := url.Parse(raw)
	if err != nil || raw != u.Scheme+"://"+u.Host+u.EscapedPath() {
		return wrong("must contain only a scheme and an address")
	}
	if a.network == "unix" {
		return a, nil
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
		return wrong("no port between 1 and 65535")
	}
	if _, err := netip.ParseAddr(u.Hostname()); err != nil && !isName(u.Hostname()) {
		return wrong("neither an IP address nor a host name")
	}
	if u.Path != "" {
		return wrong("a path")
	}
	return a, nil
}

func isName(host string) bool {
	return host != "" && !strings.ContainsFunc(host, func(r rune) bool {
		return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("-._", r))
	})
}

// usable leaves those URLs of a caller at which this member may call it. near tells whether it is on this machine.
func (t *Transport) usable(told []address, near bool) []address {
	return slices.DeleteFunc(told, func(a address) bool { return t.useless(a, near) != "" })
}

// useless says why this member does not call a caller at an address that it names, "" if it may.
func (t *Transport) useless(a address, near bool) string {
	plain := t.cfg.TLS == nil || slices.ContainsFunc(t.said, func(own address) bool { return !own.secure })
	switch {
	case a.near() && !near: // it names a socket or a port that is not the caller's
		return "this address is reachable only from its own machine"
	case a.secure && t.cfg.TLS == nil:
		return "the members of this cluster do not use TLS"
	case !a.secure && !plain: // where members speak TLS, nobody makes them speak plain text
		return "the members of this cluster require TLS"
	}
	return ""
}

// near tells whether an address is on the machine that uses it.
func (a address) near() bool { return isNear(a.host()) }

// callerNear tells whether a call comes from this machine.
func callerNear(ctx context.Context) bool { return isNear(callerHost(ctx)) }

// callerHost is where a call comes from, "" if that is not known.
func callerHost(ctx context.Context) string {
	p, ok := grpcpeer.FromContext(ctx)
	if !ok {
		return ""
	}
	if p.Addr.Network() == "unix" {
		return "localhost"
	}
	host, _, err := net.SplitHostPort(p.Addr.String())
	if err != nil {
		return ""
	}
	return host
}

func isNear(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && (ip.Unmap().IsLoopback() || ip.Unmap().IsUnspecified())
}

// Near tells whether the URL of a member leads only to the machine that uses it.
func Near(url string) bool {
	a, err := parseAddress(url)
	return err == nil && a.near()
}
