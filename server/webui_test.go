package server

import (
	"net/http"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestRootRedirectsBrowsers(t *testing.T) {
	const browser = "text/html,application/xhtml+xml,*/*;q=0.8"
	on, off := testAPI(t, newSoloNode(t), pageConfig()), testAPI(t, newSoloNode(t), testConfig())
	for _, c := range []struct {
		name           string
		api            *api
		target, accept string
		code           int
		location       string
	}{
		{"browser", on, "/", browser, http.StatusTemporaryRedirect, "/ui/"},
		{"curl", on, "/", "*/*", http.StatusNotFound, ""},
		{"unknown path", on, "/none", browser, http.StatusNotFound, ""},
		{"web UI disabled", off, "/", browser, http.StatusNotFound, ""},
	} {
		if w := ask(c.api, http.MethodGet, c.target, "Accept", c.accept); w.Code != c.code || w.Header().Get("Location") != c.location {
			t.Errorf("%s: %d to %q, want %d to %q", c.name, w.Code, w.Header().Get("Location"), c.code, c.location)
		}
	}
}

func TestLoadExcludesFailedRequests(t *testing.T) {
	e := serve(t, newSoloNode(t), pageConfig())
	ctx, client := testContext(t), e.client(t)
	if _, err := client.Put(ctx, "k", "v", clientv3.WithLease(1)); err == nil {
		t.Fatal("a put with an unknown lease succeeded")
	}
	if _, err := client.Get(ctx, "k", clientv3.WithRev(100)); err == nil {
		t.Fatal("a read of a future revision succeeded")
	}
	member := &observed{api: e.api}
	if load := member.Load(); slices.Max(load.Writes) != 0 || slices.Max(load.Reads) != 0 || load.Failed != 2 {
		t.Errorf("after failed requests: %v", load)
	}
	if _, err := client.Put(ctx, "k", "v"); err != nil {
		t.Fatal(err)
	}
	if load := member.Load(); slices.Max(load.Writes) != 1 || load.Failed != 2 {
		t.Errorf("after a put: %v", load)
	}
}
