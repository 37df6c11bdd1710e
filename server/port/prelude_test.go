package port

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/port/porttest"
)

// largeBody does not fit into HTTP/2's initial flow-control windows.
const largeBody = 200 << 10

// sharedPort serves HTTP requests with a large body, and gRPC calls with an error that says whether the call was relayed. It needs a
// simulated clock.
type sharedPort struct {
	*Doors
	listener Local
	dials    int
}

func newSharedPort(t *testing.T, configure func(*Doors)) *sharedPort {
	p := &sharedPort{listener: NewLocal(), Doors: &Doors{Places: NewPlaces(roomy, "client", prometheus.NewRegistry()), Logger: hclog.NewNullLogger()}}
	configure(p.Doors)
	calls := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		return status.Errorf(codes.Aborted, "relayed: %t", VisitorOf(s.Context()).relay != nil)
	}))
	body := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, largeBody)) })
	web := &http.Server{Handler: RelayGRPC(body), ConnContext: WithVisitor, Protocols: new(http.Protocols)}
	web.Protocols.SetUnencryptedHTTP2(true)
	served := make(chan error)
	go func() { served <- p.Serve(p.listener, calls.Serve, web.Serve) }()
	t.Cleanup(func() {
		p.Shut()
		calls.Stop()
		testkit.Must(t, web.Close())
		testkit.Must(t, <-served)
	})
	return p
}

func (p *sharedPort) dial(context.Context, string) (net.Conn, error) {
	p.dials++
	near, far, err := bufferedPipe()
	if err == nil {
		p.listener.deliver(far)
	}
	return near, err
}

// connectHTTP connects with net/http, which closes its connection if a ping gets no response or an acknowledgement is unexpected.
func connectHTTP(t *testing.T, p *sharedPort, pingInterval time.Duration) (request func()) {
	transport := &http.Transport{
		Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{SendPingTimeout: pingInterval},
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return p.dial(ctx, addr) },
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	conn, err := transport.NewClientConn(t.Context(), "http", "member:2379")
	testkit.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	return func() {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://member:2379/metrics", nil)
		testkit.Must(t, err)
		resp, err := conn.RoundTrip(r)
		testkit.Must(t, err)
		defer resp.Body.Close()
		if n, err := io.Copy(io.Discard, resp.Body); resp.StatusCode != http.StatusOK || n != largeBody || err != nil {
			t.Errorf("status %d with %d bytes: %v", resp.StatusCode, n, err)
		}
	}
}

func connectGRPC(t *testing.T, p *sharedPort, pingInterval time.Duration) (request func()) {
	options := []grpc.DialOption{grpc.WithContextDialer(p.dial), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithIdleTimeout(0)}
	if pingInterval > 0 {
		options = append(options, grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingInterval, PermitWithoutStream: true}))
	}
	conn, err := grpc.NewClient("passthrough:///member", options...)
	testkit.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	conn.Connect()
	return func() {
		if err := conn.Invoke(t.Context(), "/a/b", &emptypb.Empty{}, &emptypb.Empty{}); status.Convert(err).Message() != "relayed: false" {
			t.Errorf("the call did not take the direct path: %v", err)
		}
	}
}

func TestFirstRequestDecidesHoweverLate(t *testing.T) {
	for name, connect := range map[string]func(*testing.T, *sharedPort, time.Duration) func(){"HTTP": connectHTTP, "gRPC": connectGRPC} {
		for _, tc := range []struct{ hold, idle, pingInterval time.Duration }{
			{},
			{idle: time.Hour},
			{idle: time.Hour, pingInterval: 10 * time.Second},
			{hold: 15 * time.Second, idle: time.Hour, pingInterval: 10 * time.Second},
			{hold: 15 * time.Second, idle: 10 * time.Second},
		} {
			t.Run(fmt.Sprint(name, tc), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					hold, cancel := context.WithTimeout(t.Context(), tc.hold)
					defer cancel()
					p := newSharedPort(t, func(d *Doors) {
						if tc.hold > 0 { // on a bufferedPipe, a deadline that no read has noticed can strike after it was replaced
							d.Hold = func() context.Context { return hold }
						}
					})
					request := connect(t, p, tc.pingInterval)
					time.Sleep(tc.idle)
					for range 3 {
						request()
						synctest.Wait()
					}
					if p.dials != 1 {
						t.Errorf("the client has connected %d times", p.dials)
					}
				})
			})
		}
	}
}

// net/http does not read while it responds to the server's SETTINGS frame, and an in-memory connection has no buffer.
func TestHandshakeTakesOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, err := newSharedPort(t, func(*Doors) {}).listener.Dial(t.Context())
		testkit.Must(t, err)
		defer conn.Close()
		_, err = conn.Write(onlySettings(t))
		testkit.Must(t, err)
		const settingBytes = 6
		if n, err := conn.Read(make([]byte, 100)); n != 2*frameHeaderBytes+settingBytes {
			t.Errorf("the first write has %d bytes, want the SETTINGS frame and the acknowledgement: %v", n, err)
		}
	})
}

// frameLog is a client that describes the frames that it receives, and responds to none.
type frameLog struct {
	*http2.Framer
	mu     sync.Mutex
	frames []string
}

func logFrames(t *testing.T, p *sharedPort) *frameLog {
	conn, err := p.listener.Dial(t.Context())
	testkit.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	l := &frameLog{Framer: http2.NewFramer(conn, nil)}
	go func() {
		for f := http2.NewFramer(nil, conn); ; {
			frame, err := f.ReadFrame()
			l.mu.Lock()
			l.frames = append(l.frames, describe(frame))
			l.mu.Unlock()
			if err != nil {
				return
			}
		}
	}()
	_, err = conn.Write(onlySettings(t))
	testkit.Must(t, err)
	return l
}

func describe(frame http2.Frame) string {
	switch frame := frame.(type) {
	case nil:
		return "closed"
	case *http2.GoAwayFrame:
		return fmt.Sprint("GOAWAY ", frame.LastStreamID, frame.ErrCode)
	case *http2.DataFrame:
		return fmt.Sprint("DATA ", frame.Length)
	case interface{ IsAck() bool }:
		if frame.IsAck() {
			return "ack"
		}
	}
	return frame.Header().Type.String()
}

// take returns the frames since the last call.
func (l *frameLog) take() (frames []string) {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	frames, l.frames = l.frames, nil
	return frames
}

func (l *frameLog) expect(t *testing.T, want ...string) {
	t.Helper()
	if got := l.take(); !slices.Equal(got, want) {
		t.Errorf("the client got %q, want %q", got, want)
	}
}

// gRPC's C library closes a connection whose settings are not acknowledged in time, and changes them while it is idle.
func TestEachSettingsFrameIsAcknowledgedOnce(t *testing.T) {
	for _, contentType := range []string{"application/grpc", "application/json"} {
		synctest.Test(t, func(t *testing.T) {
			c := logFrames(t, newSharedPort(t, func(*Doors) {}))
			c.expect(t, "SETTINGS", "ack")
			for _, window := range []uint32{3, 7} {
				testkit.Must(t, c.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: window}))
				c.expect(t, "ack")
			}
			porttest.Headers(":method", "POST", ":scheme", "http", ":path", "/a/b", ":authority", "a", "content-type", contentType)(c.Framer)
			got := c.take()
			if slices.Contains(got, "ack") || !slices.Contains(got, "HEADERS") || contentType == "application/json" && !slices.Contains(got, "DATA 7") {
				t.Errorf("a request of type %s got %q, want a response within the latest window and no acknowledgement", contentType, got)
			}
			testkit.Must(t, c.WriteSettings())
			c.expect(t, "ack")
		})
	}
}

// Clients that use nghttp2, such as curl, close a connection on which the server changes this setting after its first SETTINGS frame.
func TestPrioritySettingDoesNotChange(t *testing.T) {
	for _, contentType := range []string{"application/grpc", "application/json"} {
		synctest.Test(t, func(t *testing.T) {
			conn, err := newSharedPort(t, func(*Doors) {}).dial(t.Context(), "")
			testkit.Must(t, err)
			defer conn.Close()
			request := porttest.Headers(":method", "POST", ":scheme", "http", ":path", "/a/b", ":authority", "a", "content-type", contentType)
			_, err = conn.Write(porttest.Frames(t, request))
			testkit.Must(t, err)

			var values []uint32 // after each SETTINGS frame
			for f, current := http2.NewFramer(nil, conn), uint32(0); len(values) < 2; {
				frame, err := f.ReadFrame()
				testkit.Must(t, err)
				if settings, ok := frame.(*http2.SettingsFrame); ok && !settings.IsAck() {
					if value, ok := settings.Value(http2.SettingNoRFC7540Priorities); ok {
						current = value
					}
					values = append(values, current)
				}
			}
			if values[0] != values[1] {
				t.Errorf("for a request of type %s, NO_RFC7540_PRIORITIES changed from %d to %d", contentType, values[0], values[1])
			}
		})
	}
}

func TestStopTellsIdleClientsThatNothingWasProcessed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSharedPort(t, func(*Doors) {})
		c := logFrames(t, p)
		time.Sleep(time.Hour)
		p.Shut()
		c.expect(t, "SETTINGS", "ack", "GOAWAY 0 NO_ERROR", "closed")
	})
}

func TestIdleConnectionMustRespondToPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSharedPort(t, func(d *Doors) { d.KeepAlive = KeepAlive{Interval: time.Hour, Timeout: time.Second} })
		c := logFrames(t, p)
		time.Sleep(time.Hour)
		c.expect(t, "SETTINGS", "ack", "PING")
		testkit.Must(t, c.WritePing(true, [8]byte{}))
		time.Sleep(time.Hour)
		c.expect(t, "PING")
		time.Sleep(time.Second)
		c.expect(t, "closed")
	})
}

func TestIdleConnectionsKeepNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSharedPort(t, func(*Doors) {})
		oldest := logFrames(t, p)
		for range roomy.total() - 1 {
			logFrames(t, p)
		}
		time.Sleep(time.Hour)
		oldest.expect(t, "SETTINGS", "ack")
		for range roomy.Clients {
			connectHTTP(t, p, 0)()
		}
		oldest.expect(t, "closed")
		if open := p.Places.Open(); open != roomy.total() {
			t.Errorf("%d of %d places are taken", open, roomy.total())
		}
	})
}
