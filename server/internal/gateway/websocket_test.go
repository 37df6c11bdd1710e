package gateway

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"go.uber.org/goleak"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestMain fails when a goroutine is left once all tests have passed.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testContext bounds a test that would otherwise hang.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Timeout)
	t.Cleanup(cancel)
	return ctx
}

// dialSocket connects to h through a WebSocket.
func dialSocket(t *testing.T, h http.Handler, path string, o *websocket.DialOptions) (*websocket.Conn, error) {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	conn, _, err := websocket.Dial(testContext(t), "ws"+strings.TrimPrefix(s.URL, "http")+path, o)
	if err == nil {
		t.Cleanup(func() { conn.CloseNow() })
	}
	return conn, err
}

// echo repeats each line of the request, and then writes "end".
func echo(w http.ResponseWriter, r *http.Request) {
	lines := bufio.NewScanner(r.Body)
	for lines.Scan() {
		fmt.Fprintf(w, "%s %s: %s\n\n", r.Method, r.Header.Get("Authorization"), lines.Text())
	}
	fmt.Fprint(w, "end")
}

func expectMessage(t *testing.T, conn *websocket.Conn, want string) {
	t.Helper()
	kind, got, err := conn.Read(testContext(t))
	if err != nil || kind != websocket.MessageText || string(got) != want {
		t.Errorf("message %d %q, %v; want %q", kind, got, err, want)
	}
}

func say(t *testing.T, conn *websocket.Conn, message string) {
	t.Helper()
	if err := conn.Write(testContext(t), websocket.MessageText, []byte(message)); err != nil {
		t.Fatal(err)
	}
}

func TestSocketStreamsBothWays(t *testing.T) {
	conn, err := dialSocket(t, &socketBridge{next: http.HandlerFunc(echo), limit: 100}, "/v3/watch",
		&websocket.DialOptions{Subprotocols: []string{"Bearer", "secret"}})
	if err != nil {
		t.Fatal(err)
	}
	if got := conn.Subprotocol(); got != "Bearer" {
		t.Errorf("subprotocol %q", got)
	}
	for _, m := range []string{"one", "two"} {
		say(t, conn, m)
		expectMessage(t, conn, "POST Bearer secret: "+m)
	}
	// More than the limit ends it.
	say(t, conn, strings.Repeat("x", 101))
	if _, _, err := conn.Read(testContext(t)); websocket.CloseStatus(err) != websocket.StatusMessageTooBig {
		t.Errorf("after a message that is too large: %v", err)
	}
}

func TestSocketWithOneRequest(t *testing.T) {
	h := http.Header{}
	h.Set("Cookie", "token=mine")
	conn, err := dialSocket(t, &socketBridge{next: http.HandlerFunc(echo), limit: 100}, "/v3/election/observe",
		&websocket.DialOptions{HTTPHeader: h})
	if err != nil {
		t.Fatal(err)
	}
	say(t, conn, "one")
	expectMessage(t, conn, "POST Bearer mine: one")
	expectMessage(t, conn, "end")
	if _, _, err := conn.Read(testContext(t)); websocket.CloseStatus(err) != websocket.StatusNormalClosure {
		t.Errorf("after the response: %v", err)
	}
}

func TestSocketWhoseClientLeaves(t *testing.T) {
	left := make(chan error, 1)
	conn, err := dialSocket(t, &socketBridge{limit: 100, next: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		_, err := io.Copy(io.Discard, r.Body)
		left <- err
	})}, "/v3/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	conn.CloseNow()
	if err := <-left; err != nil {
		t.Errorf("the request ended with %v", err)
	}
}

// An empty body is a request, too: it would grant a lease, or switch authentication off.
func TestSocketThatClosesBeforeItsRequest(t *testing.T) {
	read := make(chan error, 1)
	conn, err := dialSocket(t, &socketBridge{limit: 100, next: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, err := io.Copy(io.Discard, r.Body)
		read <- err
	})}, "/v3/lease/grant", nil)
	if err != nil {
		t.Fatal(err)
	}
	conn.CloseNow()
	if err := <-read; !errors.Is(err, errNoRequest) {
		t.Errorf("the body ended with %v, want %v", err, errNoRequest)
	}
}

func TestSocketThatIsCutOffSendsNoMore(t *testing.T) {
	ctx, cancel := context.WithCancel(testContext(t))
	cancel()
	w := &socketWriter{ctx: ctx} // no connection: it must not get that far
	if _, err := io.WriteString(w, "canceled\n"); !errors.Is(err, context.Canceled) {
		t.Errorf("the write ended with %v", err)
	}
}
