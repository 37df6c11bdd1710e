package transport

import (
	"net"
	"syscall"
	"testing"
	"time"
)

// connectedPair returns both ends of a connection that the peer dialer has opened.
func connectedPair(t *testing.T, network, endpoint string) (dialed, accepted net.Conn) {
	t.Helper()
	listener, err := net.Listen(network, endpoint)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dialed, err = dialer{patience: time.Minute}.connect(t.Context(), address{network: network, endpoint: listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialed.Close() })
	if accepted, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	return dialed, accepted
}

func segmentSize(conn net.Conn) (size int, err error) {
	socket, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		return 0, err
	}
	if err := socket.Control(func(fd uintptr) { size, err = syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG) }); err != nil {
		return 0, err
	}
	return size, err
}

func TestSegmentsFitMinimumMTUInBothDirections(t *testing.T) {
	const minimumMTU, ipv6Header, tcpHeader = 1280, 40, 20
	const limit = minimumMTU - ipv6Header - tcpHeader
	dialed, accepted := connectedPair(t, "tcp", "127.0.0.1:0")
	for _, conn := range []net.Conn{dialed, accepted} {
		if size, err := segmentSize(conn); err != nil || size > limit {
			t.Errorf("segment size (dialing end: %t) = %d, %v; want at most %d", conn == dialed, size, err, limit)
		}
	}
}

func TestSocketWithoutSegmentSizeConnects(t *testing.T) {
	dialed, _ := connectedPair(t, "unix", "") // Linux chooses an abstract name
	if size, err := segmentSize(dialed); err == nil {
		t.Fatalf("the socket has a segment size of %d, but this test needs one that rejects the option", size)
	}
}
