package ui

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
	"github.com/quorumkv/quorumkv/server/port"
)

// headers keep everything out of the page that is not a file of its own, and the page out of others.
var headers = map[string]string{
	"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
	"Cross-Origin-Opener-Policy":   "same-origin",
	"Cross-Origin-Resource-Policy": "same-origin",
	"Referrer-Policy":              "no-referrer",
	"X-Content-Type-Options":       "nosniff",
	"X-Frame-Options":              "DENY",
}

// guarded lets no other page read or do anything here, whatever --cors and --host-whitelist say: those are for etcd's API, where all pages
// may call by default.
//
// Browsers say where a POST is from. A page that had its own name pointed at this member (DNS rebinding) would pass as one of ours, so without
// TLS only names count that are known to be this member's.
func (u *UI) guarded(next http.Handler) http.Handler {
	var origins http.CrossOriginProtection
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range headers {
			w.Header().Set(name, value)
		}
		if host := hostOf(r.Host); r.TLS == nil && !u.answersTo(host) {
			port.ReportRequest(r, guards.Host, host+" is neither a name of a member nor in --host-whitelist")
			u.Forbidden(r)
			http.Error(w, fmt.Sprintf("The web UI rejects the unknown host name %q, to prevent DNS rebinding attacks.\n\n"+
				"Use the IP address, a name from --advertise-client-urls, or https. To allow this name: --host-whitelist '*,%s'\n", host, host),
				http.StatusMisdirectedRequest)
			return
		}
		if err := origins.Check(r); err != nil {
			port.ReportRequest(r, guards.Origin, err.Error())
			u.Forbidden(r)
			http.Error(w, "The web UI does not accept cross-origin requests.", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// answersTo reports whether a host name can only be this member's. An address is: no page can have its name in its place.
func (u *UI) answersTo(host string) bool {
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil || host == "localhost" || slices.Contains(u.Hosts, host) {
		return true
	}
	if own, err := os.Hostname(); err == nil && strings.EqualFold(own, host) {
		return true
	}
	for _, m := range u.Member.Members() {
		for _, raw := range m.ClientURLs {
			if known, err := url.Parse(raw); err == nil && strings.EqualFold(known.Hostname(), host) {
				return true
			}
		}
	}
	return false
}

func hostOf(hostport string) string {
	if host, _, err := net.SplitHostPort(hostport); err == nil {
		return host
	}
	return hostport
}
