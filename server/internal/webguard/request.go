package webguard

import (
	"net/http"
	"strings"
)

// A page can neither set nor remove the headers that this file reads. Browsers send Sec-Fetch-Site only to https:// URLs and to loopback
// addresses, and not all of them send it with a WebSocket.

// fromPage reports whether a browser has marked the request. Sec-Fetch-Mode is no such mark, because Node.js sends it too.
func fromPage(r *http.Request) bool {
	return r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != ""
}

// onlyReads reports whether the request can reach no method of the API.
func onlyReads(r *http.Request) bool {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return !opensSocket(r)
	}
	return false
}

func opensSocket(r *http.Request) bool {
	return strings.Contains(strings.ToLower(strings.Join(r.Header.Values("Upgrade"), ",")), "websocket")
}

// crossOrigin reports whether a page of another origin has caused the request.
func crossOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site != "same-origin" && site != "none" // "none" is the user's own action, such as a bookmark
	}
	switch r.Header.Get("Origin") {
	case "", "https://" + r.Host:
		return false
	case "http://" + r.Host:
		// A proxy may have added TLS. But a page that was forged on the network must not open a WebSocket with the user's certificate.
		return r.TLS != nil && opensSocket(r)
	}
	return true
}

// verifiedHost reports whether the client has checked the host name against a certificate, which a rebound name does not pass.
func verifiedHost(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	if r.TLS != nil {
		return !strings.HasPrefix(origin, "http://") // else only a proxy uses TLS
	}
	// A proxy has terminated TLS. The origin alone does not prove that, because an https:// page can submit a form to http://.
	return strings.HasPrefix(origin, "https://") && r.Header.Get("Sec-Fetch-Site") == "same-origin"
}
