package port

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/test/bufconn"
)

const (
	// relayWindowBytes is how much of a response is buffered for a client that does not read.
	relayWindowBytes = 512 << 10
	// relayPipeBytes is the buffer of each direction of a relay's in-memory connection.
	relayPipeBytes = 64 << 10
)

// RelayGRPC serves the gRPC requests that arrive on an HTTP/2 connection of the HTTP server, and passes all other requests to next.
// Requests from web pages always go to next, which checks their origin.
func RelayGRPC(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if v := VisitorOf(r.Context()); v != nil && v.relay != nil && isGRPC(r.Header.Get("Content-Type")) && r.Header.Get("Origin") == "" {
			v.relay.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// relay is a reverse proxy from one client connection to the gRPC server, through an in-memory connection that it opens on demand. The
// gRPC server sees the client's address and certificate, and applies its usual limits. grpc.Server.ServeHTTP is not used because it has no
// flow control, skips the tap handler and does not support GracefulStop.
type relay struct{ transport http.Transport }

func newRelay(v *Visitor, grpc *branch) *relay {
	r := &relay{http.Transport{
		Protocols:          new(http.Protocols),
		HTTP2:              &http.HTTP2Config{MaxReceiveBufferPerStream: relayWindowBytes},
		DisableCompression: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			near, far, err := bufferedPipe()
			if err != nil {
				return nil, err
			}
			stop := context.AfterFunc(v.Context(), func() { near.Close() })
			grpc.deliver(&relayedConn{Conn: far, visitor: v, stop: stop})
			return near, nil
		},
	}}
	r.transport.Protocols.SetUnencryptedHTTP2(true)
	return r
}

// bufferedPipe is like net.Pipe, on which both ends of HTTP/2 would block: each writes its settings before it reads.
func bufferedPipe() (near, far net.Conn, err error) {
	l := bufconn.Listen(relayPipeBytes)
	defer l.Close()
	dialed := make(chan error, 1)
	go func() {
		var err error
		near, err = l.Dial()
		dialed <- err
	}()
	far, err = l.Accept()
	err = errors.Join(err, <-dialed)
	return near, far, err
}

// relayedConn is the gRPC server's end of a relay.
type relayedConn struct {
	net.Conn
	visitor *Visitor
	stop    func() bool
}

func (c *relayedConn) RemoteAddr() net.Addr { return c.visitor.RemoteAddr() }

func (c *relayedConn) Close() error {
	c.stop()
	return c.Conn.Close()
}

func (rl *relay) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	out := r.Clone(r.Context())
	out.URL.Scheme, out.URL.Host, out.RequestURI = "http", "relay", ""
	resp, err := rl.transport.RoundTrip(out)
	if err != nil {
		w.Header().Set("Content-Type", "application/grpc")
		setUnavailable(w, "")
		return
	}
	defer resp.Body.Close()
	copyHeader(w, "", resp.Header)
	w.WriteHeader(resp.StatusCode)
	if resp.Header.Get("Grpc-Status") != "" {
		return // a trailers-only response must end the stream in its HEADERS frame, so it is not flushed
	}
	if err := streamBody(w, resp.Body); err != nil {
		setUnavailable(w, http.TrailerPrefix)
		return
	}
	copyHeader(w, http.TrailerPrefix, resp.Trailer)
}

// streamBody sends the headers, and then each piece of body as soon as it arrives.
func streamBody(w http.ResponseWriter, body io.Reader) error {
	control, buf := http.NewResponseController(w), make([]byte, 8<<10)
	for {
		if err := control.Flush(); err != nil {
			return err
		}
		n, err := body.Read(buf)
		if _, err := w.Write(buf[:n]); err != nil {
			return err
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func copyHeader(w http.ResponseWriter, prefix string, from http.Header) {
	for name, values := range from {
		w.Header()[prefix+name] = values
	}
}

// setUnavailable ends a call whose in-memory connection failed with the code on which clients try another member.
func setUnavailable(w http.ResponseWriter, prefix string) {
	copyHeader(w, prefix, http.Header{
		"Grpc-Status":  {strconv.Itoa(int(codes.Unavailable))},
		"Grpc-Message": {"the call was interrupted: the member is stopping or has closed the connection"},
	})
}
