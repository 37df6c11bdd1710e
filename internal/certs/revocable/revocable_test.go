package revocable

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// list is a CRL that a test replaces.
type list struct {
	mu      sync.Mutex
	err     error
	changed chan struct{}
}

func (l *list) set(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.changed)
	l.err, l.changed = err, make(chan struct{})
}

func (l *list) Accepts(tls.ConnectionState) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

func (l *list) Changed() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changed
}

func TestRevocationClosesConnection(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	revoked := errors.New("revoked")
	dial := func(l *list, duringHandshake func()) net.Conn {
		raw, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		config := &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error { duringHandshake(); return nil }}
		conn, _, err := Credentials(config, l).Clone().ClientHandshake(t.Context(), "localhost", raw)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
		return conn
	}
	wantRevoked := func(when string, conn net.Conn) {
		var err error
		for err == nil {
			_, err = conn.Read(make([]byte, 100))
		}
		if !errors.Is(err, revoked) {
			t.Errorf("revoked %s: %v", when, err)
		}
	}

	l := &list{changed: make(chan struct{})}
	conn := dial(l, func() {})
	l.set(nil)
	if _, err := conn.Read(make([]byte, 1)); err != nil { // HTTP/2 settings
		t.Fatalf("a CRL without the certificate closed the connection: %v", err)
	}
	l.set(revoked)
	wantRevoked("after the handshake", conn)

	l = &list{changed: make(chan struct{})}
	wantRevoked("during the handshake", dial(l, func() { l.set(revoked) }))

	dial(&list{}, func() {}).Close() // goleak checks that its watcher ends
}
