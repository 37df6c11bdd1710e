package port

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"

	"google.golang.org/grpc/peer"
)

// writtenAtOnce is how much is written before it is counted: an answer through HTTP comes in one piece.
const writtenAtOnce = 256 << 10

// Context ends with the connection.
func (v *Visitor) Context() context.Context { return v.open }

// TLS is what the handshake agreed on, or nil where plain text is spoken.
func (v *Visitor) TLS() *tls.ConnectionState { return v.tls.Load() }

// CommonName returns the common name of the verified client certificate, or "". login reports whether it authenticates the client as a user.
func (v *Visitor) CommonName() (name string, login bool) {
	state := v.TLS()
	if state == nil || len(state.VerifiedChains) == 0 {
		return "", false
	}
	return state.PeerCertificates[0].Subject.CommonName, v.certificateLogin.Load()
}

// Written returns how many bytes have been written to the socket.
func (v *Visitor) Written() uint64 { return v.written.Load() }

// Delivered returns how many bytes the client's system has acknowledged, or Written where that is unknown. It takes a system call.
//
// Written cannot tell a slow reader from a stalled one, because Linux wakes a blocked writer only when a third of the send buffer has
// drained, which can be over a megabyte.
func (v *Visitor) Delivered() uint64 { return cmp.Or(ackedBytes(v.Conn), v.Written()) }

func (v *Visitor) Write(b []byte) (n int, err error) {
	for {
		piece := b[n:min(len(b), n+writtenAtOnce)]
		written, err := v.Conn.Write(piece)
		v.written.Add(uint64(written))
		if n += written; err != nil || n == len(b) {
			return n, err
		}
	}
}

// CloseWrite says that nothing more will be sent, where the system can say that.
func (v *Visitor) CloseWrite() error {
	if half, ok := v.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// visitorAddr is the address of a visitor. It is all that gRPC and HTTP tell a handler of the connection that it serves.
type visitorAddr struct {
	net.Addr
	visitor *Visitor
}

func (v *Visitor) RemoteAddr() net.Addr { return visitorAddr{v.Conn.RemoteAddr(), v} }

type visitorKey struct{}

// WithVisitor is for http.Server.ConnContext.
func WithVisitor(ctx context.Context, conn net.Conn) context.Context {
	if a, ok := conn.RemoteAddr().(visitorAddr); ok {
		ctx = context.WithValue(ctx, visitorKey{}, a.visitor)
	}
	return ctx
}

// VisitorOf returns the connection that a call or an HTTP request came by, or nil for one from the member itself.
func VisitorOf(ctx context.Context) *Visitor {
	if v, ok := ctx.Value(visitorKey{}).(*Visitor); ok {
		return v
	}
	if p, ok := peer.FromContext(ctx); ok {
		if a, ok := p.Addr.(visitorAddr); ok {
			return a.visitor
		}
	}
	return nil
}
