package port

import (
	"bytes"
	"errors"
	"net"
	"net/http"
	"os"
	"sync/atomic"

	"github.com/quorumkv/quorumkv/server/internal/guards"
)

// Report adds the client's address to e, and reports it to the port's [Places.Guards]. Without a user, e gets the common name of the client's
// certificate. A nil Visitor is the member itself, and reports nothing.
func (v *Visitor) Report(e guards.Event) {
	if v == nil {
		return
	}
	if e.Client = v.RemoteAddr().String(); e.User == "" {
		e.User, _ = v.CommonName()
	}
	v.places.Guards.Report(e)
}

// ReportRequest reports that a guard has rejected an HTTP request.
func ReportRequest(r *http.Request, g guards.Guard, reason string) {
	VisitorOf(r.Context()).Report(guards.Event{Guard: g, Reason: reason, Method: r.URL.Path})
}

// reportSilence reports a connection that ends before its first request, if the last read has timed out.
func reportSilence(v *Visitor, readErr error) {
	if errors.Is(readErr, os.ErrDeadlineExceeded) {
		v.Report(guards.Event{Guard: guards.SilentConnection, Reason: "the client has not completed its handshake, or not responded to a ping"})
	}
}

// net/http and gRPC each enforce a limit without telling their caller. The two types below observe that on the connection.

// headerTimeoutConn reports when net/http gives up on the headers of an HTTP/1 request.
type headerTimeoutConn struct {
	net.Conn
	visitor *Visitor
	// betweenRequests is set while the only read deadline is the one for headers.
	betweenRequests atomic.Bool
}

// TrackState is for http.Server.ConnState. Without it, timeouts of headers are not reported.
func TrackState(conn net.Conn, state http.ConnState) {
	if c, ok := conn.(*headerTimeoutConn); ok {
		c.betweenRequests.Store(state == http.StateNew || state == http.StateIdle)
	}
}

func (c *headerTimeoutConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) && c.betweenRequests.Swap(false) {
		c.visitor.Report(guards.Event{Guard: guards.RequestTimeout, Reason: "the headers are incomplete"})
	}
	return n, err
}

// tooManyPings is the end of the last frame that gRPC sends to a client that pings too often: ENHANCE_YOUR_CALM, and the debug data.
var tooManyPings = []byte("\x00\x00\x00\x0btoo_many_pings")

// pingRateConn reports when gRPC enforces its keep-alive policy.
type pingRateConn struct {
	net.Conn
	visitor *Visitor
}

func (c pingRateConn) Write(p []byte) (int, error) {
	if bytes.HasSuffix(p, tooManyPings) {
		c.visitor.Report(guards.Event{
			Guard: guards.PingRate, Reason: "raise the client's keep-alive interval, or lower --grpc-keepalive-min-time",
		})
	}
	return c.Conn.Write(p)
}
