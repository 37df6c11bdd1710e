package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func TestFirstStatusAfterACrashHasTheRevision(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Config{Nodes: 1})
	const keys = 3000
	kv := c.KV(0)
	for i := range keys {
		_, err := kv.Put(t.Context(), &pb.PutRequest{Key: fmt.Append(nil, i)})
		testkit.Must(t, err)
	}
	c.KillAll()

	eager := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: time.Millisecond, Multiplier: 1, MaxDelay: time.Millisecond}, MinConnectTimeout: testkit.Timeout}
	conn, err := grpc.NewClient(strings.TrimPrefix(c.Nodes[0].ClientURL(), "http://"),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithConnectParams(eager))
	testkit.Must(t, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	first := make(chan *pb.StatusResponse, 1)
	go func() {
		for {
			r, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.WaitForReady(true))
			if status.Code(err) != codes.Unavailable {
				first <- r
				return
			}
		}
	}()
	c.StartAll()
	if r := <-first; r.GetHeader().GetRevision() != keys+1 {
		t.Errorf("the first status after %d puts is %v", keys, r)
	}
}
