package servertest

import (
	"net"
	"net/url"
	"sync"

	"github.com/quorumkv/quorumkv/server/port"
)

var anyPort = url.URL{Scheme: "http", Host: "127.0.0.1:0"}

// heldPort is a listener that stays open for the whole test, so that no other test or process can take the port of a stopped member. It is
// lent either to the running member or to a goroutine that resets connections.
type heldPort struct {
	listener *port.Listener
	lent     *port.Listener // nil before the first loan
	takeBack func()
	refusing sync.WaitGroup
}

func holdPort() (*heldPort, error) {
	listeners, err := port.Listen("listen on", []url.URL{anyPort})
	if err != nil {
		return nil, err
	}
	return &heldPort{listener: listeners[0]}, nil
}

func (p *heldPort) urls() []url.URL {
	return []url.URL{{Scheme: "http", Host: p.listener.Addr().String()}}
}

// lend ends the previous loan, and returns a listener whose Close leaves the port open. A member that had the port must have stopped.
func (p *heldPort) lend() *port.Listener {
	if p.lent != nil {
		p.lent.Close()
		p.refusing.Wait()
		p.takeBack()
	}
	p.lent, p.takeBack = p.listener.Lend()
	return p.lent
}

// refuse resets all connections until the next loan. Otherwise they would wait in the accept queue, and the member would seem to hang.
func (p *heldPort) refuse() {
	l := p.lend()
	p.refusing.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_ = conn.(*net.TCPConn).SetLinger(0) // if this fails, the client sees EOF instead of a reset
			conn.Close()
		}
	})
}

// close releases the port. p may be nil.
func (p *heldPort) close() {
	if p != nil {
		p.listener.Close()
		p.refusing.Wait()
	}
}
