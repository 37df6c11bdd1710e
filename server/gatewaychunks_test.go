package server

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
)

// Each HTTP chunk of a watch is one whole JSON message, whatever its size: etcd3gw parses chunk by chunk.
func TestGatewayStreamsOneMessagePerChunk(t *testing.T) {
	e := serve(t, newSoloNode(t), testConfig())
	conn, err := net.Dial("tcp", e.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	const body = `{"create_request":{"key":"aw=="}}`
	fmt.Fprintf(conn, "POST /v3/watch HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	r := bufio.NewReader(conn)
	for line := ""; line != "\r\n"; {
		if line, err = r.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	wantMessage := func() {
		t.Helper()
		var size int
		if _, err := fmt.Fscanf(r, "%x\r\n", &size); err != nil {
			t.Fatal(err)
		}
		chunk := make([]byte, size+len("\r\n"))
		if _, err := io.ReadFull(r, chunk); err != nil {
			t.Fatal(err)
		}
		if !json.Valid(chunk) || !strings.HasSuffix(string(chunk), "}\n\r\n") {
			t.Fatalf("a chunk of %d bytes is not one JSON message with its newline", size)
		}
	}
	wantMessage()
	c := e.client(t)
	for _, size := range []int{1, 2 << 10, 100 << 10, 1} {
		put(t, c, "k", strings.Repeat("v", size))
		wantMessage()
	}
}

// The private gRPC trailer of the leader's Status does not become an HTTP trailer, which Net::Etcd cannot parse.
func TestGatewaySendsNoTrailers(t *testing.T) {
	n := newSoloNode(t)
	n.change(func(s *raftnode.Status) { s.Hearing = &raftnode.Hearing{} })
	e := serve(t, n, testConfig())
	r, err := http.NewRequestWithContext(testContext(t), http.MethodPost, "http://"+e.addr+"/v3/maintenance/status", strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("TE", "trailers")
	resp, err := httpClient(t, false).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK || len(resp.Trailer) > 0 {
		t.Errorf("%s with trailers %v: %v", resp.Status, resp.Trailer, err)
	}
}
