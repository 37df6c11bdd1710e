//go:build !linux

package port

import "net"

func ackedBytes(net.Conn) uint64 { return 0 }
