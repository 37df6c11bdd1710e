package transport

import "syscall"

// maxSegmentBytes fills IPv6's minimum MTU of 1,280 bytes, so it fits the usual tunnels and overlay networks.
const maxSegmentBytes = 1220

// limitSegments sets the maximum TCP segment size of a socket before it connects, so that the connection works on a path that silently
// drops larger packets. The SYN announces the limit, which therefore applies to both directions.
//
// It never fails: a socket that rejects the option, such as a Unix socket, connects without the limit.
func limitSegments(_, _ string, socket syscall.RawConn) error {
	_ = socket.Control(func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, maxSegmentBytes)
	})
	return nil
}
