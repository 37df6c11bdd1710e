package hosts

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	// EthernetMTU gives realistic results with limited bandwidth or packet loss.
	EthernetMTU = 1500
	// LargeMTU forwards bulk data with much less CPU time.
	LargeMTU = 60000
)

// networks counts the networks of this process. Each has its own addresses.
var networks atomic.Uint32

// Network is a set of hosts in which each pair has a link in each direction. A link is perfect until it is set.
type Network struct {
	// Local is the test process itself.
	Local *Host

	t       cluster.T
	number  uint32
	mtu     int
	closed  chan struct{}
	running sync.WaitGroup

	mu     sync.RWMutex
	hosts  []*Host
	owners []*Host            // by the last byte of the address, minus 1; nil if the address is no longer in use
	links  map[[2]*Host]*link // by sender and receiver; an uplink has no receiver
}

// Host is a network namespace with one address.
type Host struct {
	cluster.Host
	device    *os.File
	namespace *os.File // nil for Network.Local
}

// NewNetwork creates a network that lasts until the test ends.
func NewNetwork(t cluster.T, mtu int) *Network {
	t.Helper()
	if errNotIsolated != nil {
		t.Fatalf("create a network: %v", errNotIsolated)
	}
	n := &Network{t: t, number: networks.Add(1), mtu: mtu, closed: make(chan struct{}), links: map[[2]*Host]*link{}}
	t.Cleanup(n.close)
	n.Local = &Host{}
	if err := n.connect(n.Local); err != nil {
		t.Fatalf("create a network: %v", err)
	}
	return n
}

// Add creates a host.
func (n *Network) Add() *Host {
	n.t.Helper()
	h := &Host{}
	err := onOwnThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		if h.namespace, err = os.Open("/proc/thread-self/ns/net"); err != nil {
			return err
		}
		h.Enter = []string{"nsenter", fmt.Sprintf("--net=/proc/%d/fd/%d", os.Getpid(), h.namespace.Fd())}
		if err := raiseLoopback(); err != nil {
			return err
		}
		return n.connect(h)
	})
	if err != nil {
		n.t.Fatalf("create a host: %v", err)
	}
	return h
}

// Do runs f in the namespace of a host from [Network.Add]. The sockets that f opens stay in that namespace.
func (h *Host) Do(f func() error) error {
	return onOwnThread(func() error {
		if err := unix.Setns(int(h.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter the namespace of %s: %w", h.IP, err)
		}
		return f()
	})
}

// connect gives h a device in the calling thread's namespace.
func (n *Network) connect(h *Host) (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if h.device, err = openTUN(n.deviceName(), n.assignAddress(h), n.mtu); err != nil {
		return err
	}
	n.hosts = append(n.hosts, h)
	n.running.Go(func() { n.forward(h) })
	return nil
}

func (n *Network) deviceName() string { return fmt.Sprint("net", n.number) }

// assignAddress gives h the next unused address. The caller holds n.mu.
func (n *Network) assignAddress(h *Host) netip.Addr {
	n.owners = append(n.owners, h)
	address := netip.AddrFrom4([4]byte{10, byte(n.number >> 8), byte(n.number), byte(len(n.owners))})
	h.IP = address.String()
	return address
}

// Renumber gives a host from [Network.Add] a new address. Packets for the old address are dropped.
func (n *Network) Renumber(h *Host) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.owners[slices.Index(n.owners, h)] = nil
	if err := h.Do(func() error { return setAddress(n.deviceName(), n.assignAddress(h)) }); err != nil {
		n.t.Fatalf("change the address of a host: %v", err)
	}
}

// Set changes the link from one host to another, in that direction only. It is safe from any goroutine.
func (n *Network) Set(from, to *Host, settings Link) { n.set(from, to, settings, to.receive) }

// SetUplink changes a link that all packets from a host cross first, so that all receivers share its bandwidth.
func (n *Network) SetUplink(from *Host, settings Link) {
	n.set(from, nil, settings, func(packet []byte) { n.dispatch(from, packet) })
}

func (n *Network) set(from, to *Host, settings Link, receive func(packet []byte)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.links[[2]*Host{from, to}]
	if l == nil {
		l = newLink()
		n.links[[2]*Host{from, to}] = l
		n.running.Go(func() { l.deliver(receive, n.closed) })
	}
	l.settings.Store(&settings)
}

// Reset makes all links and uplinks perfect again.
func (n *Network) Reset() {
	n.mu.RLock()
	defer n.mu.RUnlock()
	for _, l := range n.links {
		l.settings.Store(&Link{})
	}
}

// SetAll changes the links between all hosts that have been added. The links of [Network.Local] are not changed.
func (n *Network) SetAll(settings Link) {
	n.mu.RLock()
	added := n.hosts[1:]
	n.mu.RUnlock()
	for _, from := range added {
		for _, to := range added {
			if from != to {
				n.Set(from, to, settings)
			}
		}
	}
}

// forward passes on the IPv4 packets that a host sends, until its device is closed.
func (n *Network) forward(from *Host) {
	buffer := make([]byte, n.mtu)
	for {
		size, err := from.device.Read(buffer)
		if err != nil {
			return
		}
		packet := buffer[:size]
		if size < ipv4HeaderBytes || packet[0]>>4 != 4 {
			continue
		}
		n.mu.RLock()
		uplink := n.links[[2]*Host{from, nil}]
		n.mu.RUnlock()
		if uplink != nil {
			uplink.send(packet)
		} else {
			n.dispatch(from, packet)
		}
	}
}

// dispatch sends a packet to its destination.
func (n *Network) dispatch(from *Host, packet []byte) {
	switch to, l := n.route(from, int(packet[ipv4HeaderBytes-1])); {
	case l != nil:
		l.send(packet)
	case to != nil:
		to.receive(packet)
	}
}

func (h *Host) receive(packet []byte) {
	h.device.Write(packet) // an error is a lost packet
}

func (n *Network) route(from *Host, number int) (*Host, *link) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if number < 1 || number > len(n.owners) || n.owners[number-1] == nil {
		return nil, nil
	}
	to := n.owners[number-1]
	return to, n.links[[2]*Host{from, to}]
}

func (n *Network) close() {
	close(n.closed)
	for _, h := range n.hosts {
		h.device.Close()
		if h.namespace != nil {
			h.namespace.Close()
		}
	}
	n.running.Wait()
}
