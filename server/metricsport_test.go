package server

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
)

// The metrics port may be open to networks without a client certificate, so it must not check passwords or issue tokens.
func TestMetricsPortChecksNoPassword(t *testing.T) {
	n := newSoloNode(t)
	n.raiseLevel(t)
	cfg := pageConfig()
	cfg.BcryptCost, cfg.tokens = 4, simpleTokens(t, n, testMember)
	e := serve(t, n, cfg)
	ctx, client := testContext(t), e.client(t)
	for _, err := range []error{
		errorOf(client.UserAdd(ctx, "root", "secret")), errorOf(client.UserGrantRole(ctx, "root", "root")), errorOf(client.AuthEnable(ctx)),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	login, err := pb.NewAuthClient(e.dial(t)).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	near, far := net.Pipe()
	defer far.Close()
	visitor := e.api.places.Enter(near)
	defer visitor.Close()
	send := func(path, token string) *httptest.ResponseRecorder {
		ctx, cancel := context.WithCancel(port.WithVisitor(ctx, visitor))
		defer cancel()
		r := httptest.NewRequestWithContext(ctx, "POST", "http://localhost"+path, strings.NewReader(`{"name":"root","password":"secret"}`))
		r.Header.Set("Authorization", token)
		w := httptest.NewRecorder()
		newMetricsServer(e.api).Handler.ServeHTTP(firstEventOnly{w, cancel}, r)
		return w
	}
	for _, path := range []string{"/ui/login", "/v3/auth/authenticate", "/v3beta/auth/authenticate", "/ui/keys", "/debug/vars"} {
		if w := send(path, login.Token); w.Code != http.StatusNotFound && w.Code != http.StatusMethodNotAllowed {
			t.Errorf("%s is served: %d %s", path, w.Code, w.Body)
		}
	}
	if w := send("/ui/stream", ""); w.Code == http.StatusOK || !strings.Contains(w.Body.String(), `"elsewhere":true`) {
		t.Errorf("the overview without a user must refer to the client port: %d %s", w.Code, w.Body)
	}
	if w := send("/ui/stream", login.Token); w.Code != http.StatusOK {
		t.Errorf("the overview with a token from the client port: %d %s", w.Code, w.Body)
	}
}

// nodeWithoutState has no view, and the users of its last view if it has had one.
type nodeWithoutState struct {
	*soloNode
	users *auth.State
}

func (nodeWithoutState) View() *apply.View    { return nil }
func (n nodeWithoutState) Users() *auth.State { return n.users }

// The overview has the names, addresses and events of all members, which /metrics does not show.
func TestOverviewOfAMemberWithoutAState(t *testing.T) {
	n, e := serveUsers(t, func(cfg *edgeConfig) { cfg.EnableUI = true })
	login, err := pb.NewAuthClient(e.dial(t)).Authenticate(testContext(t), &pb.AuthenticateRequest{Name: "ann", Password: "ann"})
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		users       *auth.State
		token, cert string
		want        int
	}{
		"users unknown":              {want: http.StatusServiceUnavailable},
		"users unknown, token":       {token: login.Token, want: http.StatusServiceUnavailable},
		"users unknown, certificate": {cert: "ann", want: http.StatusOK},
		"authentication was off":     {users: newSoloNode(t).Users(), want: http.StatusOK},
		"anonymous":                  {users: n.Users(), want: http.StatusBadRequest},
		"invalid token":              {users: n.Users(), token: "x", want: http.StatusUnauthorized},
		"valid token":                {users: n.Users(), token: login.Token, want: http.StatusOK},
	} {
		cfg := pageConfig()
		cfg.tokens = e.api.authz.Tokens
		a := testAPI(t, nodeWithoutState{n, tc.users}, cfg)
		ctx, cancel := context.WithCancel(testContext(t))
		ctx = metadata.NewIncomingContext(ctx, metadata.Pairs("quorumkv-cause-token", tc.token, "quorumkv-cause-name", tc.cert))
		w := httptest.NewRecorder()
		newMetricsServer(a).Handler.ServeHTTP(firstEventOnly{w, cancel}, httptest.NewRequestWithContext(ctx, "POST", "http://localhost/ui/stream", nil))
		cancel()
		if w.Code != tc.want {
			t.Errorf("%s: got %d %s, want %d", name, w.Code, w.Body, tc.want)
		}
	}
}

// firstEventOnly ends a stream when it has sent an event.
type firstEventOnly struct {
	*httptest.ResponseRecorder
	end func()
}

func (w firstEventOnly) Flush() { w.end() }
