package server

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/internal/limits"
)

// gatewayTransports send a request in each way that the gateway accepts, and return the body of the response.
var gatewayTransports = map[string]func(t *testing.T, e *edge, path, text string) string{
	"known length": func(t *testing.T, e *edge, path, text string) string {
		return postBody(t, httpClient(t, false), e, path, strings.NewReader(text))
	},
	"chunked": func(t *testing.T, e *edge, path, text string) string {
		return postBody(t, httpClient(t, false), e, path, io.MultiReader(strings.NewReader(text)))
	},
	"HTTP/2": func(t *testing.T, e *edge, path, text string) string {
		return postBody(t, httpClient(t, true), e, path, io.MultiReader(strings.NewReader(text)))
	},
	"WebSocket": func(t *testing.T, e *edge, path, text string) string {
		ctx := testContext(t)
		conn, _, err := websocket.Dial(ctx, "ws://"+e.addr+path, nil)
		if err != nil {
			return err.Error()
		}
		defer conn.CloseNow()
		_ = conn.Write(ctx, websocket.MessageText, []byte(text)) // the response may come before the end of the request
		_, response, err := conn.Read(ctx)
		if err != nil {
			return err.Error()
		}
		return string(response)
	},
}

func postBody(t *testing.T, client *http.Client, e *edge, path string, body io.Reader) string {
	r, err := http.NewRequestWithContext(testContext(t), http.MethodPost, "http://"+e.addr+path, body)
	if err != nil {
		return err.Error()
	}
	resp, err := client.Do(r)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body) // the caller checks the text
	return string(text)
}

func putJSON(valueBytes int) string {
	return `{"key":"aw==","value":"` + strings.Repeat("AAAA", valueBytes/3) + `"}`
}

// A request through the gateway is rejected if it does not fit into memory once it is decoded, and only then.
func TestGatewayReservesWhatARequestNeeds(t *testing.T) {
	const served, rejected = `{"header":`, "etcdserver: request needs"
	dense := `{"compare":[` + strings.Repeat("{},", 15_000) + `{}]}` // shorter than limits.SmallBytes
	nested := func(depth int, innermost string) string {
		return strings.Repeat(`{"success":[{"request_txn":`, depth) + innermost + strings.Repeat(`}]}`, depth)
	}
	e, _ := tightMemory(t, newSoloNode(t), 2<<20)
	for name, tc := range map[string]struct{ path, text, want string }{
		"put that fits":       {"/v3/kv/put", putJSON(300 << 10), served},
		"put that is too big": {"/v3/kv/put", putJSON(400 << 10), rejected},
		"many objects":        {"/v3/kv/txn", dense, rejected},
		"many nested objects": {"/v3/kv/txn", nested(2, dense), rejected},
		"deep nesting":        {"/v3/kv/txn", nested(1000, "{}"), rejected},
	} {
		for transport, send := range gatewayTransports {
			if got := send(t, e, tc.path, tc.text); !strings.HasPrefix(got, tc.want) {
				t.Errorf("%s, %s: got %.200s, want %s", name, transport, got, tc.want)
			}
		}
	}
	testkit.Eventually(t, "all memory is released", func() bool { return e.api.requests.Reserved() == 0 })
}

// Requests whose reservations grow neither deadlock nor get rejected, although together they need many times the budget.
func TestGrowingGatewayRequestsWaitForEachOther(t *testing.T) {
	cfg := testConfig()
	cfg.requestMemory = 2 << 20
	e, text := serve(t, newSoloNode(t), cfg), putJSON(160<<10)
	text += strings.Repeat(" ", 300<<10-len(text)) // longer than the first piece
	var requests sync.WaitGroup
	for transport, send := range gatewayTransports {
		for range 6 {
			requests.Go(func() {
				if got := send(t, e, "/v3/kv/put", text); !strings.HasPrefix(got, `{"header":`) {
					t.Errorf("%s: %.200s", transport, got)
				}
			})
		}
	}
	requests.Wait()
}

// A large message that never ends would keep its share of the budget.
func TestLargeSocketMessageHasADeadline(t *testing.T) {
	cfg := testConfig()
	cfg.bodyTimeout = 50 * time.Millisecond
	e, ctx := serve(t, newSoloNode(t), cfg), testContext(t)
	conn, _, err := websocket.Dial(ctx, "ws://"+e.addr+"/v3/kv/put", nil)
	testkit.Must(t, err)
	defer conn.CloseNow()
	message, err := conn.Writer(ctx, websocket.MessageText)
	testkit.Must(t, err)
	_, err = io.WriteString(message, putJSON(2 * limits.SmallBytes)[:2*limits.SmallBytes])
	testkit.Must(t, err)
	if _, response, err := conn.Read(ctx); !strings.Contains(string(response), "timeout") {
		t.Errorf("got %s, %v; want a timeout", response, err)
	}
}
