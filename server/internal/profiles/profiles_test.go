package profiles

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"runtime/pprof"
	"strings"
	"testing"

	"github.com/google/pprof/profile"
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
	address := reflect.ValueOf(strings.Repeat).Pointer()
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
		{"heap?seconds=0.01", 200, gzip},
		{fmt.Sprintf("symbol?%#x+junk", address), 200, fmt.Sprintf("num_symbols: 1\n%#x strings.Repeat\n", address)},
		{"nothing", 404, "unknown profile"},
	} {
		if w := get(c.target); w.Code != c.status || !strings.HasPrefix(w.Body.String(), c.prefix) {
			t.Errorf("%q: status %d, body %.40q", c.target, w.Code, w.Body)
		}
	}
}

var counted = pprof.NewProfile("quorumkv.test")

func TestDeltaHasOnlyNewSamples(t *testing.T) {
	counted.Add("old", 0)
	defer counted.Remove("old")
	var out bytes.Buffer
	d := delta{source: counted}
	if err := d.start(&out); err != nil {
		t.Fatal(err)
	}
	counted.Add("new", 0)
	defer counted.Remove("new")
	d.stop()
	p, err := profile.Parse(&out)
	if err != nil || len(p.Sample) != 1 || p.Sample[0].Value[0] != 1 {
		t.Errorf("got %v, %v; want one sample with the value 1", p, err)
	}
}

func TestStandardHandlersTakePrecedence(t *testing.T) {
	replaceDefaultMux(t, "GET "+path)
	if w := get("heap?seconds=1"); w.Code != http.StatusTeapot {
		t.Errorf("status %d", w.Code)
	}
}
