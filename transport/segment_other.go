//go:build !linux

package transport

import "syscall"

// limitSegments leaves the TCP segment size to the operating system. Only Linux limits it.
func limitSegments(_, _ string, _ syscall.RawConn) error { return nil }
