package fakeserver

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// DeadAddress returns an address at which nothing listens. An open connection occupies the port until the test ends, so that the
// system does not assign it to the listener of another test.
func DeadAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	testkit.Must(t, err)
	t.Cleanup(func() { client.Close() })
	accepted, err := l.Accept()
	testkit.Must(t, err)
	t.Cleanup(func() { accepted.Close() })
	return l.Addr().String()
}

// MuteAddress accepts connections and reads from them until the test ends.
func MuteAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err == nil {
				go func() {
					defer conn.Close()
					io.Copy(io.Discard, conn)
				}()
			}
		}
	}()
	t.Cleanup(func() {
		l.Close()
		<-done
	})
	return l.Addr().String()
}
