package server

import (
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
)

func TestWebPagesOfOtherSites(t *testing.T) {
	const (
		member, named, rebound  = "http://10.0.0.1:2379", "https://kv.example", "http://rebound.example:2379"
		page, site              = "http://page.example", "Sec-Fetch-Site"
		read, watch, vars       = "/v3/kv/range", "/v3/watch", "/debug/vars"
		served, foreign, misled = 0, http.StatusForbidden, http.StatusMisdirectedRequest
	)
	socket := func(header ...string) []string {
		return append(header, "Connection", "Upgrade", "Upgrade", "WebSocket")
	}
	for name, tc := range map[string]struct {
		cors, method, target string
		header               []string
		want                 int
		readable             bool // by the calling page
	}{
		"curl under any name":           {method: "POST", target: rebound + read},
		"Node.js under any name":        {method: "POST", target: rebound + read, header: []string{"Sec-Fetch-Mode", "cors"}},
		"a program's socket":            {method: "GET", target: rebound + watch, header: socket()},
		"quorumctl top under any name":  {method: "POST", target: rebound + "/ui/watches"},
		"version under any name":        {method: "GET", target: rebound + "/version"},
		"debug by address":              {method: "GET", target: member + vars},
		"debug over TLS":                {method: "GET", target: named + vars},
		"debug from the address bar":    {method: "GET", target: member + vars, header: []string{site, "none"}},
		"own page":                      {method: "POST", target: member + read, header: []string{"Origin", member}},
		"own socket":                    {method: "GET", target: named + watch, header: socket("Origin", named)},
		"own page behind a TLS proxy":   {method: "POST", target: "http://kv.example" + read, header: []string{"Origin", named, site, "same-origin"}},
		"link to the web UI":            {method: "GET", target: member + "/ui/", header: []string{site, "cross-site"}},
		"preflight":                     {method: "OPTIONS", target: member + read, header: []string{"Origin", page}},
		"other page":                    {method: "POST", target: member + read, header: []string{"Origin", page}, want: foreign},
		"other page, old prefix":        {method: "POST", target: member + "/v3beta/kv/range", header: []string{"Origin", page}, want: foreign},
		"other port":                    {method: "POST", target: member + read, header: []string{"Origin", "http://10.0.0.1:80"}, want: foreign},
		"sandboxed page":                {method: "POST", target: member + read, header: []string{"Origin", "null"}, want: foreign},
		"other page's socket":           {method: "GET", target: member + watch, header: socket("Origin", page), want: foreign},
		"plain page's socket over TLS":  {method: "GET", target: "https://localhost" + watch, header: socket("Origin", "http://localhost"), want: foreign},
		"other page fetches debug":      {method: "GET", target: member + vars, header: []string{"Origin", page}, want: foreign},
		"other page embeds debug":       {method: "GET", target: named + vars, header: []string{site, "cross-site"}, want: foreign},
		"rebound page":                  {method: "POST", target: rebound + read, header: []string{"Origin", rebound}, want: misled},
		"rebound socket":                {method: "GET", target: rebound + watch, header: socket("Origin", rebound), want: misled},
		"rebound form of a TLS page":    {method: "POST", target: "http://kv.example" + read, header: []string{"Origin", named}, want: misled},
		"rebound to a proxy with TLS":   {method: "POST", target: named + read, header: []string{"Origin", "http://kv.example"}, want: misled},
		"rebound debug":                 {method: "GET", target: rebound + vars, want: misled},
		"rebound debug, escaped":        {method: "GET", target: rebound + "/%64ebug/vars", want: misled},
		"listed page":                   {cors: page, method: "POST", target: rebound + read, header: []string{"Origin", page}, readable: true},
		"listed page's preflight":       {cors: page, method: "OPTIONS", target: member + read, header: []string{"Origin", page}, readable: true},
		"listed page's socket":          {cors: page, method: "GET", target: member + watch, header: socket("Origin", page), readable: true},
		"unlisted page":                 {cors: page, method: "POST", target: member + read, header: []string{"Origin", named}, want: foreign},
		"all pages":                     {cors: "*", method: "POST", target: member + read, header: []string{"Origin", page}, readable: true},
		"all pages, but not debug":      {cors: "*", method: "GET", target: member + vars, header: []string{"Origin", page}, want: foreign},
		"all pages, no cacheable debug": {cors: "*", method: "GET", target: member + vars},
		"all pages, but not the web UI": {cors: "*", method: "POST", target: member + "/ui/keys", header: []string{"Origin", page}, want: foreign},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := pageConfig()
			if tc.cors != "" {
				cfg.CORS = []string{tc.cors}
			}
			w := ask(serve(t, newSoloNode(t), cfg).api, tc.method, tc.target, tc.header...)
			got := served
			if w.Code == foreign || w.Code == misled {
				got = w.Code
			}
			if readable := w.Header().Get("Access-Control-Allow-Origin") != ""; got != tc.want || readable != tc.readable {
				t.Errorf("status %d, readable %t: %.200s", w.Code, readable, w.Body)
			}
		})
	}
}

func TestWebPagesOnTheMetricsPort(t *testing.T) {
	cfg := pageConfig()
	cfg.CORS, cfg.HostWhitelist = []string{"*"}, []string{"kv.example"}
	handler := newMetricsServer(testAPI(t, newSoloNode(t), cfg)).Handler
	for _, tc := range []struct {
		method, target, origin string
		want                   int
	}{
		{"GET", "http://any.example/livez", "http://page.example", http.StatusOK},
		{"POST", "http://10.0.0.1/ui/stream", "http://page.example", http.StatusForbidden},
		{"POST", "http://rebound.example/ui/stream", "http://rebound.example", http.StatusMisdirectedRequest},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(tc.method, tc.target, nil)
		r.Header.Set("Origin", tc.origin)
		if handler.ServeHTTP(w, r); w.Code != tc.want || w.Header().Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%+v: status %d, headers %v", tc, w.Code, w.Header())
		}
	}
}

// The last line of a refusal is a flag that admits the request, also after a shell has read it.
func TestWebGuardRemedies(t *testing.T) {
	for target, origin := range map[string]string{
		"http://10.0.0.1/v3/kv/range":   "http://a$(true)'b.example",
		"http://a$(true)'b/v3/kv/range": "http://a$(true)'b",
	} {
		cfg := testConfig()
		lines := strings.Split(strings.TrimSpace(ask(testAPI(t, newSoloNode(t), cfg), "POST", target, "Origin", origin).Body.String()), "\n")
		words, err := exec.Command("sh", "-c", `printf '%s\n' `+lines[len(lines)-1]).Output()
		noErrors(t, err)
		flag, value, _ := strings.Cut(strings.TrimSpace(string(words)), "\n")
		*map[string]*[]string{"--cors": &cfg.CORS, "--host-whitelist": &cfg.HostWhitelist}[flag] = strings.Split(value, ",")
		if w := ask(serve(t, newSoloNode(t), cfg).api, "POST", target, "Origin", origin); strings.Contains(w.Body.String(), flag) {
			t.Errorf("with %s %s: %d %s", flag, value, w.Code, w.Body)
		}
	}
}
