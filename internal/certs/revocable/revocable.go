// Package revocable provides gRPC client credentials whose connections are closed when the server's certificate is revoked.
// Package server/port does the same for accepted connections.
package revocable

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"google.golang.org/grpc/credentials"
)

// Checker checks open connections against the current CRLs.
type Checker interface {
	// Accepts returns an error if a certificate of the other end is revoked.
	Accepts(tls.ConnectionState) error
	// Changed returns a channel that is closed when the result of Accepts may have changed.
	Changed() <-chan struct{}
}

// Credentials is credentials.NewTLS, except that a connection is closed as soon as checker rejects it. A nil checker rejects nothing.
func Credentials(config *tls.Config, checker Checker) credentials.TransportCredentials {
	if checker == nil {
		return credentials.NewTLS(config)
	}
	return checked{credentials.NewTLS(config), checker}
}

type checked struct {
	credentials.TransportCredentials
	checker Checker
}

func (c checked) Clone() credentials.TransportCredentials {
	return checked{c.TransportCredentials.Clone(), c.checker}
}

func (c checked) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	changed := c.checker.Changed() // before the handshake checks the CRL, so that no change is missed
	secure, info, err := c.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil {
		return nil, nil, err
	}
	state, ok := info.(credentials.TLSInfo)
	if !ok {
		secure.Close()
		return nil, nil, errors.New("the TLS handshake returned no certificates to check for revocation")
	}
	watched := &conn{Conn: secure}
	watched.open, watched.end = context.WithCancelCause(context.Background())
	go func() {
		for {
			select {
			case <-watched.open.Done():
				return
			case <-changed:
			}
			changed = c.checker.Changed()
			if err := c.checker.Accepts(state.State); err != nil {
				watched.end(fmt.Errorf("closed the connection: %w", err))
				raw.Close() // closing the TLS layer would wait for a peer that does not read
				return
			}
		}
	}()
	return watched, info, nil
}

// conn is a connection with a watcher. Once it is closed, Read and Write report why.
type conn struct {
	net.Conn
	open context.Context
	end  context.CancelCauseFunc
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	return n, c.explain(err)
}

func (c *conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	return n, c.explain(err)
}

func (c *conn) explain(err error) error {
	if err != nil && c.open.Err() != nil {
		return context.Cause(c.open)
	}
	return err
}

func (c *conn) Close() error {
	c.end(net.ErrClosed)
	return c.Conn.Close()
}
