package hosts

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// The sizes of headers without options.
const (
	ipv4HeaderBytes = 20 // the header ends with the destination address
	tcpHeaderBytes  = 20
)

// LargerThan returns a filter for [Link.Drop] that acts as a path MTU black hole.
func LargerThan(bytes int) func(packet []byte) bool {
	return func(packet []byte) bool { return len(packet) > bytes }
}

// ToPort returns a filter for [Link.Drop] that matches a TCP destination port.
func ToPort(port uint16) func(packet []byte) bool {
	return func(packet []byte) bool {
		segment, ok := tcpSegment(packet)
		return ok && binary.BigEndian.Uint16(segment[2:]) == port
	}
}

// IsSYN is a filter for [Link.Drop] that blocks new TCP connections.
func IsSYN(packet []byte) bool {
	const flagsOffset, syn = 13, 0x02
	segment, ok := tcpSegment(packet)
	return ok && segment[flagsOffset]&syn != 0
}

// NewConnectionsTo returns a filter for [Link.Drop] that acts as a stateful firewall in front of a TCP port.
func NewConnectionsTo(port uint16) func(packet []byte) bool {
	toPort := ToPort(port)
	return func(packet []byte) bool { return IsSYN(packet) && toPort(packet) }
}

func tcpSegment(packet []byte) (segment []byte, ok bool) {
	const protocolOffset = 9
	segment = packet[4*int(packet[0]&0x0f):]
	return segment, packet[protocolOffset] == unix.IPPROTO_TCP && len(segment) >= tcpHeaderBytes
}
