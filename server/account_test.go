package server

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func pageConfig() edgeConfig {
	cfg := testConfig()
	cfg.EnableUI = true
	return cfg
}

// Other pages can neither read the page nor have it do anything.
func TestPageIsForItselfAlone(t *testing.T) {
	a := testAPI(t, newSoloNode(t), pageConfig())
	for _, c := range []struct {
		method, target string
		header         []string
		code           int
	}{
		{"GET", "http://10.0.0.1:2379/ui", nil, 307},
		{"GET", "http://10.0.0.1:2379/ui/", nil, 200},
		{"GET", "http://localhost:2379/ui/", nil, 200},
		{"GET", "http://[::1]:2379/ui/page.js", nil, 200},
		{"GET", "http://10.0.0.1:2379/ui/none", nil, 404},
		{"GET", "http://rebound.example:2379/ui/", nil, 421},
		{"POST", "http://rebound.example:2379/ui/login", []string{"Origin", "http://rebound.example:2379"}, 421},
		{"POST", "http://10.0.0.1:2379/ui/login", []string{"Origin", "http://10.0.0.1:2379"}, 400}, // it has no body
		{"POST", "http://10.0.0.1:2379/ui/login", []string{"Origin", "http://other"}, 403},
		{"POST", "http://10.0.0.1:2379/ui/login", []string{"Origin", "null"}, 403},
		{"POST", "http://10.0.0.1:2379/ui/stream", []string{"Sec-Fetch-Site", "cross-site"}, 403},
		{"POST", "http://10.0.0.1:2379/ui/stream", []string{"Sec-Fetch-Site", "same-site", "Origin", "http://10.0.0.1:8080"}, 403},
		{"GET", "http://10.0.0.1:2379/ui/stream", nil, 404}, // what a page could have an image or a script ask for
		{"OPTIONS", "http://10.0.0.1:2379/ui/stream", []string{"Origin", "http://other"}, 405},
	} {
		w := ask(a, c.method, c.target, c.header...)
		if w.Code != c.code {
			t.Errorf("%s %s %q: %d %s, want %d", c.method, c.target, c.header, w.Code, w.Body, c.code)
		}
		for name := range w.Header() {
			if strings.HasPrefix(name, "Access-Control-") {
				t.Errorf("%s %s: %s: %s", c.method, c.target, name, w.Header().Get(name))
			}
		}
		if policy := w.Header().Get("Content-Security-Policy"); w.Code == 200 && (!strings.Contains(policy, "default-src 'none'") ||
			!strings.Contains(policy, "frame-ancestors 'none'") || strings.Contains(policy, "unsafe")) {
			t.Errorf("%s: policy %q", c.target, policy)
		}
	}
	cfg := pageConfig()
	cfg.HostWhitelist = []string{"*", "kv.example"}
	if w := ask(testAPI(t, newSoloNode(t), cfg), "GET", "http://kv.example/ui/"); w.Code != 200 {
		t.Errorf("a host name that is allowed: %d", w.Code)
	}
}

func TestPageIsOffAndOnMetrics(t *testing.T) {
	if w := ask(testAPI(t, newSoloNode(t), testConfig()), "GET", "http://10.0.0.1/ui/"); w.Code != 404 {
		t.Errorf("without --enable-ui: %d", w.Code)
	}
	w := httptest.NewRecorder()
	newMetricsServer(testAPI(t, newSoloNode(t), pageConfig())).Handler.ServeHTTP(w, httptest.NewRequest("GET", "http://10.0.0.1/ui/", nil))
	if w.Code != 200 {
		t.Errorf("on --listen-metrics-urls: %d", w.Code)
	}
}

// openStream follows the page's stream until the test ends. next returns the data of the next event of a kind.
func openStream(t *testing.T, e *edge, token string) (code int, next func(kind string) string) {
	t.Helper()
	r, err := http.NewRequestWithContext(testContext(t), "POST", "http://"+e.addr+"/ui/stream", strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", token)
	transport := &http.Transport{}
	response, err := transport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close(); transport.CloseIdleConnections() })
	lines := bufio.NewScanner(response.Body)
	return response.StatusCode, func(kind string) string {
		t.Helper()
		for lines.Scan() {
			if lines.Text() == "event: "+kind && lines.Scan() {
				return strings.TrimPrefix(lines.Text(), "data: ")
			}
		}
		t.Fatalf("the stream ended without %s: %v", kind, lines.Err())
		return ""
	}
}

// With users, the page wants to know who looks, and the stream ends for who may not look any more.
func TestPageWithUsers(t *testing.T) {
	n := newSoloNode(t)
	n.raiseLevel(t)
	cfg := pageConfig()
	cfg.BcryptCost, cfg.tokens = 4, simpleTokens(t, n, testMember)
	e := serve(t, n, cfg)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { e.api.reporter.Run(ctx) })
	running.Go(func() { e.api.ui.Run(ctx) })
	defer running.Wait()
	defer cancel()

	_, next := openStream(t, e, "")
	var p struct{ Headline string }
	if err := json.Unmarshal([]byte(next("picture")), &p); err != nil || p.Headline != "The cluster is healthy" {
		t.Errorf("%+v, %v", p, err)
	}
	client := e.client(t)
	for _, do := range []func() error{
		func() error { _, err := client.UserAdd(ctx, "root", "secret"); return err },
		func() error { _, err := client.RoleAdd(ctx, "root"); return err },
		func() error { _, err := client.UserGrantRole(ctx, "root", "root"); return err },
		func() error { _, err := client.AuthEnable(ctx); return err },
	} {
		if err := do(); err != nil {
			t.Fatal(err)
		}
	}
	if why := next("refused"); !strings.Contains(why, `"login":true`) {
		t.Errorf("once there are users: %s", why)
	}
	if code, _ := openStream(t, e, ""); code != http.StatusBadRequest {
		t.Errorf("without a name: %d", code)
	}
	login := func(password string) (code int, body string) {
		code, body, err := post(ctx, http.DefaultClient, e, "/ui/login", `{"name":"root","password":"`+password+`"}`)
		if err != nil {
			t.Fatal(err)
		}
		http.DefaultClient.CloseIdleConnections()
		return code, body
	}
	if code, body := login("wrong"); code != http.StatusBadRequest || !strings.Contains(body, "authentication failed") {
		t.Errorf("a wrong password: %d %s", code, body)
	}
	_, body := login("secret")
	var answer pb.AuthenticateResponse
	if err := json.Unmarshal([]byte(body), &answer); err != nil || answer.GetToken() == "" {
		t.Fatalf("%s, %v", body, err)
	}
	_, next = openStream(t, e, answer.GetToken())
	next("picture")
}
