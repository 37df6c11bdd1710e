package objstore

import (
	"context"
	"errors"
	"net"
	"time"
)

const connectTimeout = 8 * time.Second // longer than the 5 s after which a resolver tries its second name server

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return conn{c}, nil
}

// conn leaves it to Read to report a broken connection.
//
// A server that rejects an upload responds and closes the connection while the client is still sending the body. net/http returns the
// response or the write error, whichever it notices first, so "access denied" would often look like a network failure. No failure is hidden:
// a request succeeds only with a response, and Read fails on a broken connection once it has returned the data that had arrived.
type conn struct{ net.Conn }

func (c conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if errors.Is(err, net.ErrClosed) {
		return n, err
	}
	return len(p), nil
}
