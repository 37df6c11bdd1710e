package bootstrap

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/takeover"
)

func TestLobbyNamesNoMemberToAnonymousCallers(t *testing.T) {
	l, w := new(lobby), httptest.NewRecorder()
	l.status.Store(&takeover.Status{Waiting: "kv2 at http://10.0.0.2:2380 is not ready to switch"})
	l.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/health", nil))
	if w.Code != http.StatusServiceUnavailable || strings.Contains(w.Body.String(), "kv2") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
