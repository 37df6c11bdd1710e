package connection

import (
	"net"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Docker takes connections at a published port also when the server in the container listens on 127.0.0.1 only, and ends them.
func TestPublishedPortWithoutAServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			conn.Close()
		}
	}()
	defer func() {
		l.Close()
		<-done
	}()
	_, hints := ask(t, l.Addr().String(), clientv3.SecureConfig{})
	if !strings.Contains(hints, "must listen on 0.0.0.0 inside the container") {
		t.Errorf("hints %q", hints)
	}
}
