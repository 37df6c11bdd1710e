package cluster

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"syscall"

	"github.com/quorumkv/quorumkv/internal/local"
)

// Ports come from below Linux's ephemeral range (32768 and up), so that no outgoing connection takes the port of a node
// while it is down.
const (
	firstPort = 20000
	lastPort  = 32000

	firstEphemeralPort = 32768
)

// ReservePort returns a loopback port that nobody listens on, and that is the test's until it ends, also while the node that owns it is stopped.
func ReservePort(t T) int {
	t.Helper()
	for range 1000 {
		if port := firstPort + rand.IntN(lastPort-firstPort); ReservePorts(t, port) {
			return port
		}
	}
	t.Fatalf("reserve port: none free between %d and %d", firstPort, lastPort)
	return 0
}

// ReservePorts is ReservePort for ports that the caller chooses: it reports whether it got all of them. Other tests and drills on
// this machine respect the reservation.
func ReservePorts(t T, ports ...int) bool {
	release, ok := local.Reserve(ports...)
	if !ok {
		return false
	}
	t.Cleanup(release)
	return !slices.ContainsFunc(ports, func(port int) bool { return port >= firstEphemeralPort && !holdPort(t, port) })
}

// ReserveLocalPorts reserves the ports that "quorumkv cluster" uses for a number of members, and returns the value for its --port.
func ReserveLocalPorts(t T, members int) int {
	t.Helper()
	for range 100 {
		first := 10_240 + rand.IntN(12_000)
		var ports []int
		for i := range members {
			ports = append(ports, first+10_000*i, first+10_000*i+1)
		}
		if ReservePorts(t, ports...) {
			return first
		}
	}
	t.Fatalf("no free ports for %d members", members)
	return 0
}

// holdPort keeps Linux from giving a port to an outgoing connection until the test ends. It binds a socket and does not listen on it, so a
// server that sets SO_REUSEADDR, as Go's do, can still have the port.
func holdPort(t T, port int) bool {
	if runtime.GOOS != "linux" {
		return true
	}
	syscall.ForkLock.RLock()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(socket)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return false
	}
	t.Cleanup(func() { _ = syscall.Close(socket) })
	return syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) == nil &&
		syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}) == nil
}
