package limits

import (
	"context"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// bufferedStream always has another response. Like a stream of gRPC, it returns them even after its context has ended.
type bufferedStream struct {
	grpc.ClientStream
	ctx context.Context
}

func (s bufferedStream) Context() context.Context { return s.ctx }
func (s bufferedStream) RecvMsg(any) error        { return nil }

// synctest fails the test if the relay blocks.
func TestCanceledRelayDoesNotWaitForTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open := func(ctx context.Context, _ *grpc.StreamDesc, _ *grpc.ClientConn, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
			return bufferedStream{ctx: ctx}, nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		relay, err := new(Callers).InterceptStream(ctx, nil, nil, pb.Watch_Watch_FullMethodName, open)
		cancel()
		testkit.Must(t, err)
		for range 3 {
			testkit.Must(t, relay.RecvMsg(nil))
		}
	})
}
