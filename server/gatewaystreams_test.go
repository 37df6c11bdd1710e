package server

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

// wrongStreamRequests are first requests of the gateway's two-way streams, with what the answer has to say about them.
var wrongStreamRequests = []struct{ path, body, says string }{
	{"/v3/lease/keepalive", `{"ID":"14495e0b9b4cfcc6"}`, "invalid value for int64 field ID"},
	{"/v3/lease/keepalive", `14495e0b9b4cfcc6`, "unexpected token"},
	{"/v3/lease/keepalive", `{"ID":"1"`, "unexpected EOF"},
	{"/v3/watch", `{"create_request":{"key":"Zm9v"`, "unexpected EOF"},
	{"/v3/watch", `foo`, "invalid character"},
	{"/v3/watch", `{"create_request":{"key":"Zm9v","start_revision":"latest"}}`, "invalid value for int64 field startRevision"},
	{"/v3/watch", `{"create_request":{"key":"foo?"}}`, "invalid value for bytes field key"},
	{"/v3/watch", `{"key":"Zm9v"}`, "no create_request"},
	{"/v3/watch", `{}`, "no create_request"},
	{"/v3/watch", ``, "no create_request"},
}

func TestWrongRequestOfAStream(t *testing.T) {
	e := serve(t, newSoloNode(t), testConfig())
	for _, tc := range wrongStreamRequests {
		code, body, err := post(testContext(t), http.DefaultClient, e, tc.path, tc.body)
		if err != nil || code != http.StatusBadRequest || !strings.Contains(body, `{"code":3,"message":"`) || !strings.Contains(body, tc.says) {
			t.Errorf("%s %s: %d %s, %v; want 400 and %q", tc.path, tc.body, code, body, err, tc.says)
		}
	}
	http.DefaultClient.CloseIdleConnections()
}

// TestWrongMessageOnASocket: a WebSocket has no status, so the client gets the text, also when it comes after a good request.
func TestWrongMessageOnASocket(t *testing.T) {
	e := serve(t, newSoloNode(t), testConfig())
	expect := func(conn *websocket.Conn, what string) {
		t.Helper()
		_, got, err := conn.Read(testContext(t))
		if err != nil || !strings.Contains(string(got), what) {
			t.Errorf("message %s, %v; want %s in it", got, err, what)
		}
	}
	for _, tc := range wrongStreamRequests {
		if tc.body == "" {
			continue
		}
		for _, good := range []bool{false, true} {
			conn, _, err := websocket.Dial(testContext(t), "ws://"+e.addr+tc.path, nil)
			if err != nil {
				t.Fatal(err)
			}
			if good && tc.path == "/v3/watch" {
				say(t, conn, `{"create_request":{"key":"Zm9v"}}`)
				expect(conn, `"created":true`)
			} else if good {
				say(t, conn, `{"ID":"1"}`)
				expect(conn, `"result"`)
			}
			if strings.Contains(tc.says, "EOF") { // a message goes on in the next one
				say(t, conn, tc.body+",")
				say(t, conn, "?")
				expect(conn, "invalid character")
			} else {
				say(t, conn, tc.body)
				expect(conn, tc.says)
			}
			if _, _, err := conn.Read(testContext(t)); websocket.CloseStatus(err) != websocket.StatusNormalClosure {
				t.Errorf("%s: after the error: %v", tc.body, err)
			}
		}
	}
}

// net/http forgets a connection that became a WebSocket; Shutdown ends it all the same.
func TestShutdownEndsSockets(t *testing.T) {
	e := serve(t, newSoloNode(t), testConfig())
	conn, _, err := websocket.Dial(testContext(t), "ws://"+e.addr+"/v3/kv/range", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()
	ctx := testContext(t)
	closed := make(chan error, 1)
	go func() {
		_, _, err := conn.Read(ctx)
		closed <- err
	}()
	e.stop()
	if err := <-closed; err == nil || ctx.Err() != nil {
		t.Errorf("it went on until %v", err)
	}
}

func say(t *testing.T, conn *websocket.Conn, message string) {
	t.Helper()
	if err := conn.Write(testContext(t), websocket.MessageText, []byte(message)); err != nil {
		t.Fatal(err)
	}
}

// Over HTTP/1.1, the requests that arrive after the first response are served too.
func TestStreamReadsItsBodyWhileItResponds(t *testing.T) {
	const requests = 300
	for path, request := range map[string]string{"/v3/watch": `{"create_request":{"key":"Zm9v"}}`, "/v3/lease/keepalive": `{"ID":"1"}`} {
		e, ctx := serve(t, newSoloNode(t), testConfig()), testContext(t)
		conn := e.connect(t, fmt.Sprintf("POST %s HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", path, (requests+1)*len(request), request))
		context.AfterFunc(ctx, func() { conn.Close() })
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(conn, strings.Repeat(request, requests-1)); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewReader(resp.Body)
		for i := range requests {
			if line, err := lines.ReadString('\n'); !strings.Contains(line, `"result"`) {
				t.Fatalf("%s: response %d is %q, %v", path, i, line, err)
			}
		}
		e.api.gate.Stop() // while the handler waits for the last request
		if _, _ = io.Copy(io.Discard, lines); ctx.Err() != nil {
			t.Errorf("%s: the response did not end with its call", path)
		}
	}
}

func TestRenewalKeepsItsHTTPConnection(t *testing.T) {
	e := serve(t, newSoloNode(t), testConfig())
	conn := e.connect(t, "POST /v3/lease/keepalive HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\n"+`{"ID":"1"}`)
	if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || resp.Close {
		t.Errorf("%+v, %v", resp, err)
	}
}
