package transport

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// A member that lags does not know the newest one yet, and its vote must reach it all the same.
func TestUnknownCallerIsAnswered(t *testing.T) {
	noGoroutines(t)
	a, b := startNode(t, 1, "127.0.0.1:0"), startNode(t, 2, "127.0.0.1:0")
	b.SetPeers([]Peer{a.peer()})
	a.connectedTo(2)
	a.Send(2, heartbeat(1, 2, 5))
	b.receive()
	since, _ := a.Active(2)
	a.SetPeers([]Peer{a.peer(), b.peer()}) // it has caught up
	a.Send(2, heartbeat(1, 2, 6))
	b.receive()
	if now, up := a.Active(2); !up || now != since {
		t.Errorf("the connection since %v became one since %v, up %t, when the caller was listed", since, now, up)
	}
	if n := a.logs.count("peer lost", control); n != 0 {
		t.Errorf("the connection was lost %d times", n)
	}
}

// knows tells whether a member is a peer.
func (n *node) knows(id uint64) bool { return (*n.peers.Load())[id] != nil }

func TestCallerIsForgottenWhenItCallsNoMore(t *testing.T) {
	noGoroutines(t)
	const stay = 50 * time.Millisecond
	a := startNode(t, 1, "127.0.0.1:0", func(_ *Config, w *timing) { w.provisional = stay })
	b := startNode(t, 2, "127.0.0.1:0")
	b.SetPeers([]Peer{a.peer()})
	a.connectedTo(2)
	since, _ := a.Active(2)
	testkit.Eventually(t, "its time has passed several times", func() bool { return time.Since(since) > 4*stay })
	if now, up := a.Active(2); !up || now != since {
		t.Error("a caller was forgotten while its streams stood")
	}
	b.stop()
	testkit.Eventually(t, "the caller is forgotten", func() bool { return !a.knows(2) })
	if n := a.metric("etcd_network_known_peers", "2"); n != 0 {
		t.Errorf("known_peers is %v", n)
	}
	b = startNode(t, 2, "127.0.0.1:0") // elsewhere
	b.SetPeers([]Peer{a.peer()})
	a.connectedTo(2)
}

// gate is a Config.Admit that a test can change.
type gate struct {
	mu     sync.Mutex
	answer error
}

func (g *gate) set(answer error) {
	g.mu.Lock()
	g.answer = answer
	g.mu.Unlock()
}

func (g *gate) admit(context.Context, uint64, peerpb.Hello) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.answer
}

// Whoever is not in the list loses its streams, and hears from the node what that means. So it is for members that were
// listed, and for those that only called.
func TestRemovedMemberIsCutAndHearsWhy(t *testing.T) {
	t.Run("listed", func(t *testing.T) { testRemoved(t, true) })
	t.Run("caller", func(t *testing.T) { testRemoved(t, false) })
}

func testRemoved(t *testing.T, listed bool) {
	noGoroutines(t)
	g := &gate{}
	a := startNode(t, 1, "127.0.0.1:0", func(c *Config, _ *timing) { c.Admit = g.admit })
	heard := make(chan error, 1<<16)
	b := startNode(t, 2, "127.0.0.1:0", func(c *Config, _ *timing) { c.Disowned = func(by uint64, why error) { heard <- why } })
	if listed {
		link(a, b)
	} else {
		b.SetPeers([]Peer{a.peer()})
		a.connectedTo(2)
		b.connectedTo(1)
	}
	g.set(peerpb.Removed("member 2 was removed"))
	a.SetPeers(nil)
	select {
	case why := <-heard:
		if !errors.As(why, new(peerpb.Removed)) || !errors.As(why, new(peerpb.Refusal)) || why.Error() != "member 2 was removed" {
			t.Errorf("heard %T %v", why, why)
		}
	case <-time.After(patience):
		t.Fatal("the removed member was not told")
	}
	if _, up := a.Active(2); up || a.knows(2) {
		t.Error("a removed member is still a peer")
	}
	if n := a.metric("etcd_network_known_peers", "2"); n != 0 {
		t.Errorf("known_peers is %v", n)
	}
	g.set(nil)
	a.SetPeers([]Peer{b.peer()})
	a.connectedTo(2)
	b.connectedTo(1)
}

// What the node says of an unknown caller may be out of date once the list of members has changed.
func TestListChangesDuringAHandshake(t *testing.T) {
	noGoroutines(t)
	asked, answer := make(chan struct{}, 1), make(chan struct{})
	a := startNode(t, 1, "127.0.0.1:0", func(c *Config, _ *timing) {
		c.Admit = func(context.Context, uint64, peerpb.Hello) error {
			asked <- struct{}{}
			<-answer
			return nil
		}
	})
	i := newImpostor(t, a)
	h := goodHello(control)
	h.from, h.to = 2, 1
	s := i.open(h.metadata())
	<-asked
	a.SetPeers(nil)
	answer <- struct{}{}
	if end := i.end(s); end.Code() != codes.Unavailable || !strings.Contains(end.Message(), "reconnect") {
		t.Errorf("ended with %v", end)
	}
	s = i.open(h.metadata())
	<-asked
	answer <- struct{}{}
	if header, err := s.Header(); err != nil || header == nil {
		t.Errorf("the second call: %v, %v", header, err)
	}
}

// door is a listener that closes each connection and counts them.
type door struct {
	url   string
	calls chan struct{}
}

func newDoor(t *testing.T) *door {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &door{url: "http://" + lis.Addr().String(), calls: make(chan struct{}, 1<<16)}
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			conn, err := lis.Accept()
			if err != nil {
				return
			}
			d.calls <- struct{}{}
			conn.Close()
		}
	})
	t.Cleanup(func() { lis.Close(); accepting.Wait() })
	return d
}

// A member that moved while it was down is found where it says that it is. What the state says is still tried first.
func TestMemberThatMovedIsFollowed(t *testing.T) {
	noGoroutines(t)
	former := newDoor(t)
	a, b := startNode(t, 1, "127.0.0.1:0"), startNode(t, 2, "127.0.0.1:0")
	a.SetPeers([]Peer{{ID: 2, URLs: []string{former.url}}})
	b.SetPeers([]Peer{a.peer()})
	a.connectedTo(2)
	a.Send(2, heartbeat(1, 2, 5))
	b.receive()
	a.Send(2, entries(1, 2, 5, nil))
	b.receive()

	for len(former.calls) > 0 {
		<-former.calls
	}
	(*a.peers.Load())[2].cut(errors.New("reset by the test"))
	a.connectedTo(2)
	if len(former.calls) == 0 {
		t.Error("the URL in the state was not tried again")
	}
}

// says opens a stream to n as a member that says it can be reached at those URLs.
func (i *impostor) says(n *node, from uint64, urls ...string) stream {
	i.Helper()
	h := goodHello(control)
	h.from, h.to, h.run = from, n.id, runOf(from)
	h.urls, _ = sayURLs(urls)
	s := i.open(h.metadata())
	if header, err := s.Header(); err != nil || header == nil {
		i.Fatalf("not admitted: %v, %v", header, err)
	}
	return s
}

// Whatever a caller says, messages for a member reach that member and nobody else.
func TestNobodyRedirectsAnothersMessages(t *testing.T) {
	noGoroutines(t)
	a, b := startNode(t, 1, "127.0.0.1:0"), startNode(t, 2, "127.0.0.1:0")
	link(a, b)
	i := newImpostor(t, a)

	// One that says it is where member 2 is gets nothing, and nothing of it reaches member 2.
	i.says(a, 3, "http://"+b.addr)
	if line := a.logs.wait(t, "peer unreachable", "3"); line.reason != "wrong member: the sender wants 3, this is 2" {
		t.Errorf("unreachable because of %q", line.reason)
	}
	a.Send(3, heartbeat(1, 3, 1))

	// One that speaks for member 2 from elsewhere gets nothing as long as member 2 is where the state says.
	elsewhere := newDoor(t)
	i.says(a, 2, elsewhere.url)
	for n := range uint64(100) {
		a.Send(2, heartbeat(1, 2, n))
		if m := b.receive(); m.GetTo() != 2 || numberOf(m) != n {
			t.Fatalf("received %v in the place of message %d", m, n)
		}
	}
	if n := len(elsewhere.calls); n != 0 {
		t.Errorf("%d connections to where the caller wanted them", n)
	}
	// When the member itself calls again, what the other one said is forgotten.
	b.stop()
	b = startNode(t, 2, b.addr)
	b.SetPeers([]Peer{a.peer()})
	b.connectedTo(1)
	p := (*a.peers.Load())[2]
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.addresses) != 1 || p.addresses[0].url != "http://"+b.addr {
		t.Errorf("member 2 is looked for at %+v", p.addresses)
	}
}

// A refusal for good ends a node. So it counts only from where the state has a member, and not from where a caller wants to be
// called: startNode lets the test fail if the node hears of it.
func TestCallerCannotEndTheNode(t *testing.T) {
	noGoroutines(t)
	a := startNode(t, 1, "127.0.0.1:0")
	b := startNode(t, 2, "127.0.0.1:0", func(c *Config, _ *timing) {
		c.Admit = func(context.Context, uint64, peerpb.Hello) error { return peerpb.Removed("go away") }
	})
	newImpostor(t, a).says(a, 2, "http://"+b.addr)
	for range classes {
		if line := a.logs.wait(t, "peer unreachable", "2"); line.reason != "go away" {
			t.Errorf("unreachable because of %q", line.reason)
		}
	}
}

func TestCallersAreBounded(t *testing.T) {
	noGoroutines(t)
	a := startNode(t, 1, "127.0.0.1:0", func(_ *Config, w *timing) { w.backoffMin, w.backoffMax = time.Hour, time.Hour })
	i := newImpostor(t, a)
	const first = 100
	for n := range uint64(maxProvisional + 1) {
		i.says(a, first+n, "http://"+a.addr)
	}
	if n := len(*a.peers.Load()); n != maxProvisional || a.knows(first+maxProvisional) {
		t.Errorf("%d callers are peers", n)
	}
}
