package port

import (
	"net"

	"golang.org/x/sys/unix"
)

// ackedBytes returns how many bytes the peer of a TCP connection has acknowledged, or 0 if that is unknown.
func ackedBytes(conn net.Conn) (bytes uint64) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return 0
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { // fails only on a closed connection
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			bytes = info.Bytes_acked
		}
	})
	return bytes
}
