package objstore

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const alphabet = "abcdefghijklmnopqrstuvwxyz"

// cutWriter closes the connection after limit bytes of the body.
type cutWriter struct {
	http.ResponseWriter
	limit int
}

func (w cutWriter) Write(p []byte) (int, error) {
	w.ResponseWriter.Write(p[:min(len(p), w.limit)])
	w.ResponseWriter.(http.Flusher).Flush()
	panic(http.ErrAbortHandler)
}

func serveAlphabet(w http.ResponseWriter, r *http.Request, etag string, limit int) {
	objectHeaders(w, etag)
	http.ServeContent(cutWriter{w, limit}, r, "", time.Time{}, strings.NewReader(alphabet))
}

func TestDownloadResumesWhileItMakesProgress(t *testing.T) {
	got, err := read(t, mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") != "" && r.Header.Get("If-Match") != `"1"` {
			t.Errorf("If-Match is %q", r.Header.Get("If-Match"))
		}
		serveAlphabet(w, r, "1", 2)
	}), "a")
	if got != alphabet || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestDownloadThatCannotResume(t *testing.T) {
	for name, c := range map[string]struct {
		resume http.HandlerFunc
		kind   error
		text   string
	}{
		"no progress": {func(w http.ResponseWriter, r *http.Request) { serveAlphabet(w, r, "1", 0) }, ErrUnreachable, "ended"},
		"replaced":    {func(w http.ResponseWriter, r *http.Request) { serveAlphabet(w, r, "2", 99) }, nil, "replaced"},
		"If-Match is ignored": {func(w http.ResponseWriter, r *http.Request) {
			r.Header.Del("If-Match")
			serveAlphabet(w, r, "2", 99)
		}, nil, "replaced"},
		"Range is ignored": {func(w http.ResponseWriter, r *http.Request) {
			r.Header.Del("Range")
			serveAlphabet(w, r, "1", 99)
		}, ErrUnreachable, "cannot resume"},
	} {
		t.Run(name, func(t *testing.T) {
			var started atomic.Bool
			got, err := read(t, mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
				if started.Swap(true) {
					c.resume(w, r)
				} else {
					serveAlphabet(w, r, "1", 5)
				}
			}), "a")
			wantError(t, err, c.kind, c.text)
			if got != alphabet[:5] {
				t.Errorf("read %q", got)
			}
		})
	}
}
