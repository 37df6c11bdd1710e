package gateway

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// A stream's decoder may read again after the first response, at which HTTP/1.1 closes the body.
func TestEndedBodyOutlastsTheFirstResponse(t *testing.T) {
	lateRead := make(chan error, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := &notifyingBody{ReadCloser: r.Body, atEOF: func() {}}
		_, err := io.ReadAll(body)
		if err = errors.Join(err, http.NewResponseController(w).Flush()); err == nil {
			_, err = body.Read(make([]byte, 1))
		}
		lateRead <- err
	}))
	defer server.Close()
	resp, err := server.Client().Post(server.URL, "application/json", strings.NewReader("{}"))
	testkit.Must(t, err)
	defer resp.Body.Close()
	if err := <-lateRead; !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want io.EOF", err)
	}
}
