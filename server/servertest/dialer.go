package servertest

import (
	"context"
	"net"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// dialer makes the clients of a cluster, and tracks their connections.
type dialer struct {
	open sync.Map // the keys are *trackedConn
}

// newClient returns a client that finds a restarted member quickly. gRPC's default backoff grows to two minutes.
func (d *dialer) newClient(endpoints ...string) (*clientv3.Client, error) {
	redial := backoff.Config{BaseDelay: 10 * time.Millisecond, Multiplier: 1.5, MaxDelay: 100 * time.Millisecond}
	return clientv3.New(clientv3.Config{
		Endpoints: endpoints,
		Logger:    zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithContextDialer(d.dial), grpc.WithConnectParams(grpc.ConnectParams{Backoff: redial, MinConnectTimeout: waitLimit}),
		},
	})
}

func (d *dialer) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c := &trackedConn{Conn: conn, address: address, closed: make(chan struct{})}
	c.forget = sync.OnceFunc(func() {
		d.open.Delete(c)
		close(c.closed)
	})
	d.open.Store(c, nil)
	return c, nil
}

// awaitDisconnect waits until the clients have closed their connections to a stopped member. Until then a client may still send a write
// there, which would fail the test at random because clientv3 does not retry it.
func (d *dialer) awaitDisconnect(address string) {
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	for key := range d.open.Range {
		if c := key.(*trackedConn); c.address == address {
			select {
			case <-c.closed:
			case <-ctx.Done():
			}
		}
	}
}

type trackedConn struct {
	net.Conn
	address string
	closed  chan struct{}
	forget  func()
}

func (c *trackedConn) Close() error {
	defer c.forget()
	return c.Conn.Close()
}
