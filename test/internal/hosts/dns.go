package hosts

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"
)

// records maps the fully qualified names of all networks to their addresses, as [][4]byte.
var records sync.Map

// Publish points a host's DNS name at its current address. The first call chooses the name. The test process and all published hosts
// can resolve it, whatever the state of their links, because each has a name server on its own loopback device.
func (n *Network) Publish(h *Host) {
	n.t.Helper()
	if h.Name == "" {
		h.Name = "host-" + strings.ReplaceAll(h.IP, ".", "-") + ".test"
		var server net.PacketConn
		err := h.Do(func() (err error) {
			server, err = startNameServer()
			return err
		})
		if err := errors.Join(err, replaceResolver()); err != nil {
			n.t.Fatalf("start a name server: %v", err)
		}
		n.t.Cleanup(func() { server.Close() })
	}
	n.PublishAll(h.Name, []*Host{h})
}

// PublishAll points a DNS name at the current addresses of published hosts, in the given order.
func (n *Network) PublishAll(name string, hosts []*Host) {
	var addresses [][4]byte
	for _, h := range hosts {
		addresses = append(addresses, netip.MustParseAddr(h.IP).As4())
	}
	records.Store(name+".", addresses)
}

// replaceResolver starts the name server of the test process, and covers resolv.conf in the test's mount namespace.
var replaceResolver = sync.OnceValue(func() error {
	if _, err := startNameServer(); err != nil {
		return err
	}
	file, err := os.CreateTemp("", "resolv.conf")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // the mount keeps its content
	_, err = file.WriteString("nameserver 127.0.0.1\n")
	return errors.Join(err, file.Close(), unix.Mount(file.Name(), "/etc/resolv.conf", "", unix.MS_BIND, ""))
})

// startNameServer serves records in the calling thread's network namespace until the socket is closed.
func startNameServer() (net.PacketConn, error) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:53")
	if err != nil {
		return nil, err
	}
	go func() {
		buffer := make([]byte, EthernetMTU)
		for {
			size, from, err := socket.ReadFrom(buffer)
			if err != nil {
				return
			}
			if response, err := resolve(buffer[:size]); err == nil {
				socket.WriteTo(response, from) // an error is a lost packet
			}
		}
	}()
	return socket, nil
}

func resolve(query []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil {
		return nil, err
	}
	m.Response, m.Authoritative, m.Additionals = true, true, nil
	for _, q := range m.Questions {
		if addresses, ok := records.Load(q.Name.String()); !ok {
			m.RCode = dnsmessage.RCodeNameError
		} else if q.Type == dnsmessage.TypeA {
			for _, address := range addresses.([][4]byte) {
				m.Answers = append(m.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
					Body:   &dnsmessage.AResource{A: address},
				})
			}
		}
	}
	return m.Pack()
}
