package cluster

import (
	"math/rand/v2"

	"github.com/quorumkv/quorumkv/internal/local"
)

// Ports come from below Linux's ephemeral range (32768 and up), so that no outgoing connection takes the port of a node
// while it is down.
const (
	firstPort = 20000
	lastPort  = 32000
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

// ReservePorts is ReservePort for ports that the caller chooses: it reserves all of them or none. Other tests and drills on this
// machine respect the reservation.
func ReservePorts(t T, ports ...int) bool {
	release, ok := local.Reserve(ports...)
	if ok {
		t.Cleanup(release)
	}
	return ok
}
