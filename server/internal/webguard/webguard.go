// Package webguard keeps web pages of other sites away from a member's HTTP endpoints.
//
// A page has two ways in. It can send a cross-origin request, which the browser marks with Origin or Sec-Fetch-Site. Or it can point its own
// host name at the member (DNS rebinding), so that its requests are same-origin and only their Host header is suspect.
//
// Browsers send Origin with every WebSocket, and with every method other than GET and HEAD. A request without it therefore either comes from
// another program, which may use any host name, or only reads. It can read health, version and metrics, which are public, and the web UI and
// /debug/, which need a known host name for that reason.
package webguard

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/port"
)

// Guard checks the origin and the host name of HTTP requests, and implements CORS.
type Guard struct {
	// Origins (--cors) may use the API. "*" stands for all. The web UI and /debug/ admit no other origin.
	Origins []string
	// Hosts (--host-whitelist) are further names of the member.
	Hosts []string
	// OnlyHosts applies etcd's meaning of Hosts too: unless the list is empty or has "*", no other host is served without TLS. The web UI is
	// exempt.
	OnlyHosts bool
	// ClientURLs returns the advertised client URLs of all members.
	ClientURLs func() []string
	// Forbidden gets each refused request, for the audit log.
	Forbidden func(*http.Request)
}

// refusal is the guard's decision against a request.
type refusal struct {
	guard   guards.Guard
	status  int
	reason  string // for the server log
	message string // for the client
}

// Wrap puts the guard in front of next. It responds to the API's CORS preflight requests itself.
func (g Guard) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var refused *refusal
		switch {
		case strings.HasPrefix(r.URL.Path, uiapi.Path):
			refused = g.checkUI(r)
		case strings.HasPrefix(r.URL.Path, "/debug/"):
			// Over plain HTTP, a browser does not mark a GET for a script or an image. This header makes it discard the response.
			w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
			refused = cmp.Or(g.checkWhitelist(r), g.checkPrivate(r))
		default:
			refused = cmp.Or(g.checkWhitelist(r), g.checkAPI(r))
			if refused != nil {
				break
			}
			g.addCORSHeaders(w.Header(), r)
			if r.Method == http.MethodOptions {
				return
			}
		}
		if refused == nil {
			next.ServeHTTP(w, r)
			return
		}
		port.ReportRequest(r, refused.guard, refused.reason)
		g.Forbidden(r)
		http.Error(w, refused.message, refused.status)
	})
}

// checkUI lets other sites link to the web UI, whose files hold no secrets.
func (g Guard) checkUI(r *http.Request) *refusal {
	if onlyReads(r) {
		return g.checkHost(r)
	}
	return g.checkPrivate(r)
}

// checkPrivate admits only the member's own pages and other programs, whatever Origins has.
func (g Guard) checkPrivate(r *http.Request) *refusal {
	switch {
	case crossOrigin(r):
		return &refusal{guards.Origin, http.StatusForbidden, "cross-origin request",
			"The web UI and /debug/ do not accept cross-origin requests.\nEnter the address in the browser's address bar."}
	case onlyReads(r) || fromPage(r):
		return g.checkHost(r)
	}
	return nil
}

// checkAPI refuses instead of only omitting the CORS headers, because a browser sends a simple POST or a WebSocket without a preflight.
func (g Guard) checkAPI(r *http.Request) *refusal {
	switch {
	case onlyReads(r) || !fromPage(r) || g.admits(r):
		return nil
	case !crossOrigin(r):
		return g.checkHost(r)
	}
	origin := r.Header.Get("Origin")
	message := fmt.Sprintf("Cross-origin requests from %q are not allowed.", origin)
	if strings.Contains(origin, "://") { // a local file has the origin "null", which any page can take
		message += "\nIf that page may read and change keys, start the member with:\n  --cors " + listWith(g.Origins, origin)
	}
	return &refusal{guards.Origin, http.StatusForbidden, origin + " is not in --cors", message}
}

// admits reports whether Origins has the request's origin. A browser presents its client certificate for any page, which then has the
// user's permissions, so "*" is not enough for such a request.
func (g Guard) admits(r *http.Request) bool {
	certified := r.TLS != nil && len(r.TLS.PeerCertificates) > 0
	return slices.Contains(g.Origins, r.Header.Get("Origin")) || !certified && slices.Contains(g.Origins, "*")
}

// addCORSHeaders lets an admitted page read the response.
func (g Guard) addCORSHeaders(h http.Header, r *http.Request) {
	if !g.admits(r) {
		return
	}
	origin := r.Header.Get("Origin")
	if !slices.Contains(g.Origins, origin) {
		origin = "*"
	}
	h.Add("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE")
	h.Add("Access-Control-Allow-Origin", origin)
	h.Add("Access-Control-Allow-Headers", "accept, content-type, authorization")
}

// listWith returns the value of a list flag with one more entry, as a shell word.
func listWith(list []string, entry string) string {
	return shellword.Quote(strings.Join(append(slices.Clip(list), entry), ","))
}
