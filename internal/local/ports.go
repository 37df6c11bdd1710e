package local

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Free ports are looked for below those that Linux and others give to outgoing connections: one of these would otherwise
// take the port of a node while it is down.
const (
	firstFreePort = 10_240
	lastFreePort  = 32_767
)

// ErrPortTaken means that somebody listens on a port that a node needs.
var ErrPortTaken = errors.New("is in use")

// Reserve claims ports that nothing listens on, all of them or none, until release is called or the process ends. Other drills and tests
// on this machine then avoid these ports, even while the node that uses them is stopped.
//
// The reservation is a UDP socket with the same port number. It does not conflict with the node's TCP listener, and leaves no file behind.
func Reserve(ports ...int) (release func(), ok bool) {
	var sockets []net.PacketConn
	release = func() {
		for _, s := range sockets {
			s.Close()
		}
	}
	for _, port := range ports {
		s, err := net.ListenPacket("udp", address(port))
		if err == nil {
			sockets = append(sockets, s)
			err = tryListen(port)
		}
		if err != nil {
			release()
			return nil, false
		}
	}
	return release, true
}

func tryListen(port int) error {
	l, err := net.Listen("tcp", address(port))
	if err != nil {
		return err
	}
	return l.Close()
}

// reservations keeps the sockets of FreeNodes reachable, because the garbage collector would close them.
var reservations sync.Map

// FreeNodes returns the configuration of that many nodes n1, n2 ... with the same settings each, on free ports that stay reserved
// until the process ends.
func FreeNodes(count int, settings map[string]string) ([]NodeConfig, error) {
	ports := make([]int, 0, 2*count)
	for tries := 0; len(ports) < cap(ports); tries++ {
		if tries == 1000 {
			return nil, fmt.Errorf("find ports for %d members: too few are free between %d and %d", count, firstFreePort, lastFreePort)
		}
		port := firstFreePort + rand.IntN(lastFreePort-firstFreePort+1)
		if release, ok := Reserve(port); ok {
			reservations.Store(port, release)
			ports = append(ports, port)
		}
	}
	nodes := make([]NodeConfig, count)
	for i := range nodes {
		nodes[i] = NodeConfig{
			Name: "n" + strconv.Itoa(i+1), ClientPort: ports[2*i], PeerPort: ports[2*i+1], Settings: settings,
		}
	}
	return nodes, nil
}

// CheckPorts tries every port before anything starts: one clear line now rather than a half-started cluster. The error
// names the port; ErrPortTaken is the one that a user can mend.
func CheckPorts(nodes []NodeConfig) error {
	for _, n := range nodes {
		for _, p := range []struct {
			port int
			use  string
		}{{n.ClientPort, "clients"}, {n.PeerPort, "peers"}} {
			err := tryListen(p.port)
			if errors.Is(err, syscall.EADDRINUSE) {
				return fmt.Errorf("port %d (%s of %s) %w", p.port, p.use, n.Name, ErrPortTaken)
			}
			if err != nil {
				return fmt.Errorf("listen on port %d (%s of %s): %w", p.port, p.use, n.Name, err)
			}
		}
	}
	return nil
}

// AwaitPorts is like CheckPorts, but waits briefly for a port that is in use. The ports of the fourth and fifth member are in Linux's
// ephemeral range, where an unrelated outgoing connection can hold them.
func AwaitPorts(nodes []NodeConfig) error {
	for deadline := time.Now().Add(2 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		if err := CheckPorts(nodes); !errors.Is(err, ErrPortTaken) || time.Now().After(deadline) {
			return err
		}
	}
}

// host is where all nodes are.
const host = "127.0.0.1"

func address(port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
