package port

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/port/porttest"
)

// heldPort is a port that holds handshakes until release is called. It needs a simulated clock.
type heldPort struct {
	*Doors
	t        *testing.T
	listener Local
	release  func()
}

func newHeldPort(t *testing.T, share Share, onlyGRPC bool) heldPort {
	hold, release := context.WithCancel(context.Background())
	p := heldPort{t: t, listener: NewLocal(), release: release, Doors: &Doors{
		Places: NewPlaces(share, "client", prometheus.NewRegistry()), Logger: hclog.NewNullLogger(), Hold: func() context.Context { return hold },
	}}
	server, web := grpc.NewServer(), &http.Server{Handler: http.NotFoundHandler(), Protocols: new(http.Protocols)}
	web.Protocols.SetUnencryptedHTTP2(true)
	serveHTTP := web.Serve
	if onlyGRPC {
		serveHTTP = nil
	}
	served := make(chan error)
	go func() { served <- p.Serve(p.listener, server.Serve, serveHTTP) }()
	t.Cleanup(func() {
		p.Shut()
		server.Stop()
		testkit.Must(t, web.Close())
		testkit.Must(t, <-served)
	})
	return p
}

// frameClient records what the port does with a connection.
type frameClient struct {
	net.Conn
	greeted, pingAnswered, closed atomic.Bool
}

func (p heldPort) connect(sent []byte) *frameClient {
	conn, err := p.listener.Dial(p.t.Context())
	testkit.Must(p.t, err)
	c := &frameClient{Conn: conn}
	go func() {
		defer c.closed.Store(true)
		for f := http2.NewFramer(nil, conn); ; {
			frame, err := f.ReadFrame()
			if err != nil {
				return
			}
			c.greeted.Store(true)
			if frame.Header().Type == http2.FramePing {
				c.pingAnswered.Store(true)
			}
		}
	}()
	_, err = conn.Write(sent)
	testkit.Must(p.t, err)
	synctest.Wait()
	return c
}

var roomy = Share{Clients: 4, Operators: 1, Waiting: 4}

func onlySettings(t *testing.T) []byte { return porttest.Frames(t, func(*http2.Framer) {}) }

func TestWhichHandshakesAreHeld(t *testing.T) {
	setting := func(s http2.Setting) func(*http2.Framer) { return func(f *http2.Framer) { _ = f.WriteSettings(s) } }
	request := porttest.Headers(":method", "GET", ":scheme", "http", ":path", "/livez", ":authority", "a")
	for name, tc := range map[string]struct {
		sent           []byte
		held, onlyGRPC bool
	}{
		"gRPC client":          {sent: onlySettings(t), held: true},
		"port for gRPC alone":  {sent: onlySettings(t), held: true, onlyGRPC: true},
		"only the preface":     {sent: []byte(clientPreface), held: true},
		"another header limit": {sent: porttest.Frames(t, setting(http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: 8 << 10})), held: true},
		"marked":               {sent: porttest.Frames(t, setting(apiext.EarlyHandshakeSetting))},
		"immediate request":    {sent: porttest.Frames(t, request)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newHeldPort(t, roomy, tc.onlyGRPC)
				c := p.connect(tc.sent)
				if c.greeted.Load() == tc.held {
					t.Fatalf("the handshake is held: %t, want %t", !tc.held, tc.held)
				}
				if !tc.held {
					return
				}
				time.Sleep(10 * firstByteTimeout)
				if c.greeted.Load() || c.closed.Load() {
					t.Fatal("the hold has ended by itself")
				}
				p.release()
				synctest.Wait()
				if !c.greeted.Load() || c.closed.Load() {
					t.Error("the handshake is not completed after the hold")
				}
			})
		})
	}
}

// gRPC's C library sends a ping before it has the server's settings. The end of the hold may also interrupt the read of a frame.
func TestFramesDuringTheHoldAreKept(t *testing.T) {
	sent := porttest.Frames(t, func(f *http2.Framer) { _ = f.WritePing(false, [8]byte{1}) })
	for cut := len(clientPreface); cut <= len(sent); cut++ {
		synctest.Test(t, func(t *testing.T) {
			p := newHeldPort(t, roomy, false)
			c := p.connect(sent[:cut])
			if c.greeted.Load() {
				t.Fatalf("the first %d bytes ended the hold", cut)
			}
			p.release()
			synctest.Wait()
			_, err := c.Write(sent[cut:])
			testkit.Must(t, err)
			synctest.Wait()
			if !c.pingAnswered.Load() {
				t.Errorf("the ping got no response after a hold that ended at byte %d", cut)
			}
		})
	}
}

func TestHeldConnectionsKeepNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newHeldPort(t, roomy, false)
		var last *frameClient
		for range 3 * roomy.total() {
			last = p.connect(onlySettings(t))
			time.Sleep(hearing)
		}
		marked := p.connect(porttest.Frames(t, func(f *http2.Framer) { _ = f.WriteSettings(apiext.EarlyHandshakeSetting) }))
		if open := p.Places.Open(); !marked.greeted.Load() || open != roomy.total() {
			t.Errorf("the marked connection is served: %t; %d of %d places are taken", marked.greeted.Load(), open, roomy.total())
		}
		testkit.Must(t, last.Close())
		synctest.Wait()
		if open := p.Places.Open(); open != roomy.total()-1 {
			t.Errorf("%d of %d places are taken after a client has left", open, roomy.total())
		}
	})
}

func TestStopClosesHeldConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newHeldPort(t, roomy, false)
		c := p.connect(onlySettings(t))
		p.Shut()
		synctest.Wait()
		if !c.closed.Load() || c.greeted.Load() || p.Places.Open() > 0 {
			t.Errorf("closed: %t, handshake completed: %t, open connections: %d", c.closed.Load(), c.greeted.Load(), p.Places.Open())
		}
	})
}
