package profiles

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func get(target string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	Serve(w, httptest.NewRequest(http.MethodGet, path+target, nil))
	return w
}

// replaceDefaultMux gives the test a default mux with one handler, which responds with status 418.
func replaceDefaultMux(t *testing.T, pattern string) {
	old := http.DefaultServeMux
	t.Cleanup(func() { http.DefaultServeMux = old })
	http.DefaultServeMux = http.NewServeMux()
	http.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
}

func TestWithoutTheStandardHandlers(t *testing.T) {
	replaceDefaultMux(t, "/") // the program's own catch-all must not get the requests
	const gzip = "\x1f\x8b"
	for _, c := range []struct {
		target string
		status int
		prefix string
	}{
		{"", 200, "allocs\n"},
		{"heap", 200, gzip},
		{"goroutine?debug=1", 200, "goroutine profile:"},
		{"profile?seconds=0.01", 200, gzip},
		{"trace?seconds=0.01", 200, "go 1."},
		{"profile?seconds=soon", 400, "seconds must be"},
		{"heap?seconds=1", 501, "delta profiles"},
		{"nothing", 404, "unknown profile"},
	} {
		if w := get(c.target); w.Code != c.status || !strings.HasPrefix(w.Body.String(), c.prefix) {
			t.Errorf("%q: status %d, body %.40q", c.target, w.Code, w.Body)
		}
	}
}

func TestStandardHandlersTakePrecedence(t *testing.T) {
	replaceDefaultMux(t, "GET "+path)
	if w := get("heap?seconds=1"); w.Code != http.StatusTeapot {
		t.Errorf("status %d", w.Code)
	}
}
