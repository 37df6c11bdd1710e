// Package peerurl compares peer URLs by the address that they stand for, not by their text.
package peerurl

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
)

// lookupTimeout bounds one DNS lookup. A name that does not resolve in time matches no IP address.
const lookupTimeout = 2 * time.Second

// endpoint is a URL in canonical form. For a unix socket, or text that is no URL, host has all of it.
type endpoint struct {
	scheme, host, port string
}

func parse(raw string) endpoint {
	u, err := url.Parse(raw)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return endpoint{host: raw}
	}
	return endpoint{u.Scheme, canonicalHost(u.Hostname()), strings.TrimLeft(u.Port(), "0")}
}

func canonicalHost(host string) string {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().String()
	}
	return strings.ToLower(host)
}

// Equal reports whether two URLs differ at most in spelling, such as the case of a host name or the notation of an IPv6 address.
func Equal(a, b string) bool { return parse(a) == parse(b) }

// Overlap reports whether the lists have an [Equal] URL in common.
func Overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(x string) bool { return slices.ContainsFunc(b, func(y string) bool { return Equal(x, y) }) })
}

// Equivalent reports whether two URLs are [Equal], or differ only in that one has a host name which resolves to the IP address in the other.
// Two different names are never equivalent: where addresses are reused, as in Kubernetes, a stale DNS record would make two members one.
func Equivalent(ctx context.Context, a, b string) bool {
	x, y := parse(a), parse(b)
	if x == y {
		return true
	}
	if x.scheme == "" || x.scheme != y.scheme || x.port != y.port {
		return false
	}
	return resolvesTo(ctx, x.host, y.host) || resolvesTo(ctx, y.host, x.host)
}

func resolvesTo(ctx context.Context, name, address string) bool {
	want, err := netip.ParseAddr(address)
	if _, notIP := netip.ParseAddr(name); err != nil || notIP == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name) // no result, no match
	return slices.ContainsFunc(found, func(ip netip.Addr) bool { return ip.Unmap() == want })
}

// Index returns the index of the first item that has one of the URLs, or -1. An [Equal] URL takes precedence over an [Equivalent] one.
func Index[T any](ctx context.Context, items []T, urlsOf func(T) []string, urls []string) int {
	if i := slices.IndexFunc(items, func(item T) bool { return Overlap(urlsOf(item), urls) }); i >= 0 {
		return i
	}
	return slices.IndexFunc(items, func(item T) bool {
		return slices.ContainsFunc(urlsOf(item), func(u string) bool { return Contains(ctx, urls, u) })
	})
}

// Contains reports whether one of the URLs is [Equivalent] to u.
func Contains(ctx context.Context, urls []string, u string) bool {
	return Overlap(urls, []string{u}) || slices.ContainsFunc(urls, func(v string) bool { return Equivalent(ctx, u, v) })
}

// SameHost reports whether two URLs have the same host, whatever their schemes and ports.
func SameHost(a, b string) bool { return parse(a).host == parse(b).host }

// HasAuthority reports whether a client that dials the URL sends this HTTP/2 authority: host and port or, as members do over TLS, the host
// alone. For every unix socket, members send localhost.
func HasAuthority(u, authority string) bool {
	e := parse(u)
	if e.scheme == "" {
		return authority == "localhost"
	}
	if _, _, err := net.SplitHostPort(authority); err != nil {
		return e.host == canonicalHost(authority)
	}
	return e == parse(e.scheme+"://"+authority)
}

// WithTLS returns the URL of the same address with TLS, and whether u has none.
func WithTLS(u string) (secure string, plain bool) {
	if scheme, address, _ := strings.Cut(u, "://"); scheme == "http" || scheme == "unix" {
		return scheme + "s://" + address, true
	}
	return u, false
}

// AlsoWithTLS returns the URLs, followed by the form with TLS of each URL that has none. A cluster that has changed to TLS still lists
// the old URLs.
func AlsoWithTLS(urls []string) []string {
	all := slices.Clone(urls)
	for _, u := range urls {
		if secure, plain := WithTLS(u); plain {
			all = append(all, secure)
		}
	}
	return all
}
