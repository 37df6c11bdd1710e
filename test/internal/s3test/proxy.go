package s3test

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
)

// Fault is what a [Proxy] does with one request.
type Fault struct {
	action action
	delay  time.Duration
}

type action int

const (
	pass action = iota
	dropRequest
	cutRequest
	dropResponse
	cutResponse
	deny
	throttle
)

// Faults other than [Delay]. To drop or cut is to close the client's connection.
var (
	Pass         = Fault{}
	DropRequest  = Fault{action: dropRequest}  // the server does not see the request
	CutRequest   = Fault{action: cutRequest}   // the server gets half of the body; a request without a body is dropped
	DropResponse = Fault{action: dropResponse} // the server executes the request
	CutResponse  = Fault{action: cutResponse}  // the client gets half of the body; a response without a body is dropped
	Deny         = Fault{action: deny}         // the proxy responds with 403 AccessDenied
	Throttle     = Fault{action: throttle}     // the proxy responds with 503 SlowDown
)

// Delay passes a request after d. A request with a body can reach the server even if the client has given up by then.
func Delay(d time.Duration) Fault { return Fault{delay: d} }

func (f Fault) String() string {
	if f.delay > 0 {
		return "Delay(" + f.delay.String() + ")"
	}
	return [...]string{"Pass", "DropRequest", "CutRequest", "DropResponse", "CutResponse", "Deny", "Throttle"}[f.action]
}

// Proxy forwards requests to a [Server] and injects faults.
type Proxy struct {
	// Endpoint is the URL of the proxy.
	Endpoint string

	server    *Server
	transport *http.Transport
	stopped   context.Context // ends with the test

	mu       sync.Mutex
	choose   func(n int, r *http.Request) Fault
	requests int
}

// Proxy starts a proxy that runs until the end of the test. It calls choose for each request, one call at a time, with n counting
// from 1. Retries count as requests. choose must not block, read the body or call Requests.
func (s *Server) Proxy(t testing.TB, choose func(n int, r *http.Request) Fault) *Proxy {
	ctx, stop := context.WithCancel(context.Background())
	p := &Proxy{server: s, choose: choose, stopped: ctx, transport: &http.Transport{DisableCompression: true, DisableKeepAlives: true}}
	listener := httptest.NewServer(http.HandlerFunc(p.serve))
	t.Cleanup(func() {
		stop()
		listener.CloseClientConnections()
		listener.Close()
	})
	p.Endpoint = listener.URL
	return p
}

// Env is like [Server.Env], for a client that connects through the proxy.
func (p *Proxy) Env() []string { return p.server.env(p.Endpoint) }

// Store opens a prefix of the bucket through the proxy.
func (p *Proxy) Store(t testing.TB, prefix string) objstore.Store {
	t.Helper()
	return openStore(t, p.server.URL(prefix), p.Env())
}

// Requests returns the number of requests so far.
func (p *Proxy) Requests() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests
}

func (p *Proxy) next(r *http.Request) Fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests++
	return p.choose(p.requests, r)
}

// serve panics with http.ErrAbortHandler to close the client's connection.
func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	fault := p.next(r)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(p.stopped, cancel)()
	select {
	case <-time.After(fault.delay):
	case <-ctx.Done():
		panic(http.ErrAbortHandler)
	}

	forwarded := r.Clone(ctx) // keeps the Host header, which the signature covers
	forwarded.RequestURI, forwarded.URL.Scheme, forwarded.URL.Host = "", "http", strings.TrimPrefix(p.server.Endpoint, "http://")
	forwarded.Header.Del("Expect")
	forwarded = withoutEncryption(forwarded)
	switch {
	case fault == Deny:
		w.Header().Set("Content-Type", "application/xml")
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, `<?xml version="1.0" encoding="UTF-8"?><Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>`)
		return
	case fault == Throttle:
		w.WriteHeader(http.StatusServiceUnavailable)
		io.WriteString(w, `<Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>`)
		return
	case fault == DropRequest, fault == CutRequest && r.ContentLength <= 0:
		panic(http.ErrAbortHandler)
	case fault == CutRequest:
		forwarded.Body = io.NopCloser(io.LimitReader(r.Body, r.ContentLength/2))
	}

	response, err := p.transport.RoundTrip(forwarded)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer response.Body.Close()
	empty := response.ContentLength <= 0 || r.Method == http.MethodHead
	if fault == CutRequest || fault == DropResponse || fault == CutResponse && empty {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	if fault == CutResponse {
		_, _ = io.CopyN(w, response.Body, response.ContentLength/2)
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	if _, err := io.Copy(w, response.Body); err != nil {
		panic(http.ErrAbortHandler)
	}
}

// withoutEncryption removes a request for server-side encryption, which versitygw rejects as not implemented. The signature covers
// those headers, so the proxy then signs the request itself.
func withoutEncryption(r *http.Request) *http.Request {
	if r.Header.Get(encrypt.SseGenericHeader) == "" {
		return r
	}
	r.Header.Del(encrypt.SseGenericHeader)
	r.Header.Del(encrypt.SseKmsKeyID)
	return signer.SignV4(*r, AccessKey, SecretKey, "", Region)
}
