package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// embeddedAddress is the address of the in-memory listener. The domain is reserved, so no real member has that name.
const embeddedAddress = "in-process.invalid:0"

// NewClient returns an etcd client that reaches this member through memory instead of the network. The zero cfg is valid, and
// cfg.Endpoints must be empty. The client logs nothing unless cfg has a logger.
//
// The member treats the client like any other, with the same limits, metrics and audit log, except that it needs no TLS certificate. If
// authentication is enabled, set cfg.Username and cfg.Password.
//
// The client is closed when the member stops, and may be closed earlier.
func (e *Embedded) NewClient(cfg clientv3.Config) (*clientv3.Client, error) {
	if len(cfg.Endpoints) > 0 || cfg.AutoSyncInterval != 0 {
		return nil, errors.New("an in-process client connects only to its own member: leave Endpoints and AutoSyncInterval empty, or use " +
			"clientv3.New")
	}
	if err := e.stopped(); err != nil {
		return nil, err
	}
	cfg.Endpoints = []string{"http://" + embeddedAddress}
	cfg.DialOptions = append(slices.Clone(cfg.DialOptions), grpc.WithContextDialer(e.dial))
	if cfg.Logger == nil && cfg.LogConfig == nil {
		cfg.Logger = zap.NewNop()
	}

	// clientv3 waits for a connection without a limit, so a stop must end both the login in New and all later calls.
	ctx, cancel := context.WithCancel(cmp.Or(cfg.Context, context.Background()))
	defer context.AfterFunc(e.running, cancel)()
	cfg.Context = ctx
	client, err := clientv3.New(cfg)
	if err != nil {
		cancel()
		return nil, cmp.Or(e.stopped(), err)
	}
	release := context.AfterFunc(e.running, func() { _ = client.Close() }) // fails only if the client is closed already
	context.AfterFunc(client.Ctx(), func() {
		if ctx.Err() == nil { // the program has closed the client
			release()
		}
		cancel()
	})
	return client, nil
}

// dial connects an in-process client. Maintenance calls such as Status name an endpoint, which may be another member's.
func (e *Embedded) dial(ctx context.Context, address string) (net.Conn, error) {
	if address == embeddedAddress {
		return e.server.embedded.Dial(ctx)
	}
	network := "tcp"
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		network, address = "unix", strings.TrimPrefix(path, "//")
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}
