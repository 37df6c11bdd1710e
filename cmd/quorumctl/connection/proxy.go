package connection

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/url"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// proxied reports whether gRPC reaches a TCP address through HTTPS_PROXY, which it also uses without TLS.
func proxied(address string) bool {
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: address}})
	return proxy != nil
}

// probeThroughProxy returns gRPC's own connection error, because a direct connection says nothing about the proxy.
func probeThroughProxy(ctx context.Context, address string, config *tls.Config) error {
	security := insecure.NewCredentials()
	if config != nil {
		security = credentials.NewTLS(config)
	}
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(security), apiext.WithEarlyHandshake())
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err = pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}); err == nil || conn.GetState() == connectivity.Ready {
		return nil
	}
	return fmt.Errorf("%s. The connection uses HTTPS_PROXY; to connect directly, add the host to NO_PROXY", status.Convert(err).Message())
}
