package webguard

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/server/internal/guards"
)

// checkHost refuses a host name that a page may have pointed at the member.
func (g Guard) checkHost(r *http.Request) *refusal {
	host := hostOf(r)
	if verifiedHost(r) || g.knows(host) {
		return nil
	}
	return g.misdirected(host, "is neither a name of a member nor in --host-whitelist",
		"Use an IP address, a name from --advertise-client-urls, or https.")
}

// checkWhitelist implements [Guard.OnlyHosts].
func (g Guard) checkWhitelist(r *http.Request) *refusal {
	if !g.OnlyHosts || len(g.Hosts) == 0 || r.TLS != nil {
		return nil
	}
	host := hostOf(r)
	if slices.Contains(g.Hosts, "*") || slices.Contains(g.Hosts, host) {
		return nil
	}
	return g.misdirected(host, "is not in --host-whitelist", "Use a listed name, or https.")
}

func (g Guard) misdirected(host, reason, alternatives string) *refusal {
	hosts := g.Hosts
	if len(hosts) == 0 {
		hosts = []string{"*"}
	}
	return &refusal{guards.Host, http.StatusMisdirectedRequest, host + " " + reason, fmt.Sprintf(
		"The host name %q is rejected to prevent DNS rebinding: it %s.\n%s To allow the name, start the member with:\n  --host-whitelist %s",
		host, reason, alternatives, listWith(hosts, host))}
}

// knows reports whether no foreign page can have this host name.
func (g Guard) knows(host string) bool {
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return true
	}
	names := append([]string{"localhost"}, g.Hosts...)
	if own, err := os.Hostname(); err == nil {
		names = append(names, own)
	}
	for _, raw := range g.ClientURLs() {
		if u, err := url.Parse(raw); err == nil {
			names = append(names, u.Hostname())
		}
	}
	return slices.ContainsFunc(names, func(name string) bool { return name != "*" && strings.EqualFold(name, host) })
}

func hostOf(r *http.Request) string {
	if host, _, err := net.SplitHostPort(r.Host); err == nil {
		return host
	}
	return r.Host
}
