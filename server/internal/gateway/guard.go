package gateway

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/port"
)

// Guard protects HTTP endpoints from foreign web pages. It implements CORS (--cors), refuses cross-site requests that could change data
// (CSRF), and refuses unknown host names (--host-whitelist), which is the defence against DNS rebinding.
type Guard struct {
	origins, hosts []string // nil: all
	forbidden      func(*http.Request)
}

// NewGuard returns a Guard that allows these origins and hosts. An empty list, or a list with "*", allows all. forbidden gets each
// refused request.
func NewGuard(origins, hosts []string, forbidden func(*http.Request)) Guard {
	return Guard{allowList(origins), allowList(hosts), forbidden}
}

// allowList returns nil if names allows everything.
func allowList(names []string) []string {
	if len(names) == 0 || slices.Contains(names, "*") {
		return nil
	}
	return names
}

// Wrap puts the guard in front of next. It responds to CORS preflight requests itself.
func (g Guard) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// With TLS, the client has verified the server's name.
		if host := hostname(r.Host); r.TLS == nil && g.hosts != nil && !slices.Contains(g.hosts, host) {
			port.ReportRequest(r, guards.Host, host+" is not in --host-whitelist")
			g.forbidden(r)
			http.Error(w, misdirected(host), http.StatusMisdirectedRequest)
			return
		}
		g.addCORSHeaders(w.Header(), r.Header.Get("Origin"))
		if r.Method == http.MethodOptions {
			w.WriteHeader(http.StatusOK)
			return
		}
		// A browser sends a simple POST without a preflight, and only hides the response from the calling script.
		if r.Method != http.MethodGet && g.refuse(w, r) {
			return
		}
		next.ServeHTTP(w, r)
	})
}

// allows reports whether pages from origin may call.
func (g Guard) allows(origin string) bool {
	return g.origins == nil || slices.Contains(g.origins, origin)
}

// refuse responds with status 403 if the request comes from an origin that is not allowed, and reports whether it did. Browsers send the
// Origin header with every request that could change data. The server's own origin is always allowed.
//
// A browser presents its client certificate for any page, which then has the user's permissions. So a request with a certificate must
// come from an origin that --cors names explicitly; "*" is not enough.
func (g Guard) refuse(w http.ResponseWriter, r *http.Request) bool {
	origin := r.Header.Get("Origin")
	certified := r.TLS != nil && len(r.TLS.PeerCertificates) > 0
	allowed := g.allows(origin) && (!certified || g.origins != nil)
	if _, host, _ := strings.Cut(origin, "://"); origin == "" || allowed || host == r.Host {
		return false
	}
	port.ReportRequest(r, guards.Origin, origin+" is not in --cors")
	g.forbidden(r)
	http.Error(w, fmt.Sprintf("Cross-origin requests from %q are not allowed: add the origin to --cors.", origin), http.StatusForbidden)
	return true
}

func (g Guard) addCORSHeaders(h http.Header, origin string) {
	switch {
	case g.origins == nil:
		origin = "*"
	case !g.allows(origin):
		return
	}
	h.Add("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE")
	h.Add("Access-Control-Allow-Origin", origin)
	h.Add("Access-Control-Allow-Headers", "accept, content-type, authorization")
}

func hostname(hostport string) string {
	if host, _, err := net.SplitHostPort(hostport); err == nil {
		return host
	}
	return hostport
}

func misdirected(host string) string {
	return fmt.Sprintf("This server does not accept requests for the host name %q.\n\nEither use TLS, which accepts any host name, "+
		"or add the name to --host-whitelist. This check protects browsers\nfrom DNS rebinding attacks (CVE-2018-5702).\n", host)
}
