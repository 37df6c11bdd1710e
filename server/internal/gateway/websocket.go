package gateway

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
)

// socketBridge serves the gateway over a WebSocket, which is a browser's only way to stream in both directions. Each message from the
// client is one request, and each line of the response is one message to the client. Other HTTP requests pass through unchanged.
//
// The protocol is etcd's, with one difference: for a method that takes one request, etcd responds only after the client has closed.
type socketBridge struct {
	next  http.Handler
	limit int64 // bytes in one message from the client
}

func (b *socketBridge) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !wantsSocket(r.Header) {
		b.next.ServeHTTP(w, r)
		return
	}
	conn, err := websocket.Accept(w, r, &websocket.AcceptOptions{
		Subprotocols: []string{bearer}, InsecureSkipVerify: true, // package webguard has checked the origin
	})
	if err != nil {
		return // Accept has sent the error
	}
	defer conn.CloseNow()
	conn.SetReadLimit(b.limit)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()

	body, requests := io.Pipe()
	defer body.Close() // for a handler that aborts
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.URL.String(), body)
	if err != nil {
		return
	}
	request.Header = socketHeaders(r)
	request.ContentLength = -1
	response := &socketWriter{ctx: ctx, conn: conn, header: http.Header{}, requests: &socketRequests{PipeWriter: requests}}
	defer response.requests.setDeadline(time.Time{})
	received := make(chan struct{})
	go func() {
		defer close(received)
		defer cancel() // the client is gone
		receiveSocket(ctx, conn, response.requests, !bidiPaths[r.URL.Path])
	}()
	b.next.ServeHTTP(response, request)
	_ = body.Close() // discards further messages
	if response.end() == nil && ctx.Err() == nil {
		_ = conn.Close(websocket.StatusNormalClosure, "")
	}
	conn.CloseNow()
	<-received
}

// errNoRequest ends the body of a request that never arrived. The mux would treat EOF as an empty request, and execute it.
var errNoRequest = errors.New("the WebSocket was closed before a request was received")

// receiveSocket writes the client's messages to requests until the client closes. If once is set, it writes only the first. It buffers no
// message, so that the handler decides how much of it is in memory.
func receiveSocket(ctx context.Context, conn *websocket.Conn, requests *socketRequests, once bool) {
	if once {
		defer requests.CloseWithError(errNoRequest) // does nothing after the Close below
	} else {
		defer requests.Close()
	}
	for buf := make([]byte, socketReadBytes); ; {
		_, message, err := conn.Reader(ctx)
		if err != nil {
			return
		}
		requests.begun.Store(true)
		if _, err := io.CopyBuffer(requests, message, buf); err != nil {
			return
		}
		_, _ = requests.Write([]byte{'\n'})
		if once {
			requests.Close()
		}
	}
}

const socketReadBytes = 4 << 10

// socketRequests is the writing end of a bridged request's body.
type socketRequests struct {
	*io.PipeWriter
	begun    atomic.Bool // a message has begun to arrive
	deadline *time.Timer
}

// Write discards p if the handler has returned, because the socket is read until the client closes it.
func (s *socketRequests) Write(p []byte) (int, error) {
	_, _ = s.PipeWriter.Write(p)
	return len(p), nil
}

// setDeadline ends the body with an error at t, unless t is zero. It has no effect before the first message: a socket may be idle.
func (s *socketRequests) setDeadline(t time.Time) {
	if s.deadline != nil {
		s.deadline.Stop()
	}
	if !t.IsZero() && s.begun.Load() {
		s.deadline = time.AfterFunc(time.Until(t), func() { s.CloseWithError(os.ErrDeadlineExceeded) })
	}
}

const bearer = "Bearer"

// socketHeaders returns the headers for the bridged request. Browsers cannot set headers on a WebSocket, so the token comes as a
// subprotocol ("Bearer, TOKEN") or as a cookie.
func socketHeaders(r *http.Request) http.Header {
	h := http.Header{}
	for _, name := range []string{"Origin", "Referer"} {
		if v := r.Header.Get(name); v != "" {
			h.Set(name, v)
		}
	}
	if _, token, ok := strings.Cut(r.Header.Get("Sec-Websocket-Protocol"), bearer+","); ok {
		h.Set("Authorization", bearer+" "+strings.TrimSpace(token))
	}
	if c, err := r.Cookie("token"); err == nil {
		h.Set("Authorization", bearer+" "+c.Value)
	}
	return h
}

func wantsSocket(h http.Header) bool {
	return headerHas(h, "Connection", "upgrade") && headerHas(h, "Upgrade", "websocket")
}

// headerHas reports whether token is in the comma-separated list under name.
func headerHas(h http.Header, name, token string) bool {
	for _, line := range h.Values(name) {
		for t := range strings.SplitSeq(line, ",") {
			if strings.EqualFold(strings.TrimSpace(t), token) {
				return true
			}
		}
	}
	return false
}

// socketWriter is the http.ResponseWriter of a bridged request. A WebSocket cannot carry the status or the headers, so they are dropped.
type socketWriter struct {
	ctx    context.Context
	conn   *websocket.Conn
	header http.Header
	line   []byte // the incomplete last line

	requests *socketRequests
}

// SetReadDeadline is what [http.ResponseController.SetReadDeadline] calls.
func (s *socketWriter) SetReadDeadline(t time.Time) error {
	s.requests.setDeadline(t)
	return nil
}

func (s *socketWriter) Header() http.Header { return s.header }
func (s *socketWriter) WriteHeader(int)     {}
func (s *socketWriter) Flush()              {} // a line is sent when it ends

func (s *socketWriter) Write(p []byte) (int, error) {
	// The connection closes only a moment after ctx ends. Until then it would send the error of the cancelled call.
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	s.line = append(s.line, p...)
	for {
		line, rest, ok := bytes.Cut(s.line, []byte{'\n'})
		if !ok {
			return len(p), nil
		}
		s.line = rest
		if len(line) == 0 {
			continue
		}
		if err := s.conn.Write(s.ctx, websocket.MessageText, line); err != nil {
			return 0, err
		}
	}
}

// end sends an incomplete last line.
func (s *socketWriter) end() error {
	if len(s.line) == 0 {
		return nil
	}
	_, err := s.Write([]byte{'\n'})
	return err
}
