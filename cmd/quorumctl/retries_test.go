package main

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
)

// runAfterFailure runs a command against a server that fails the first transaction, and numbers its leases from 1.
func runAfterFailure(t *testing.T, failure error, command string) (output, requests string) {
	var transactions, leases atomic.Int64
	f := fakeserver.Start(t,
		grpc.UnaryInterceptor(func(ctx context.Context, r any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			switch r := r.(type) {
			case *pb.LeaseGrantRequest:
				return &pb.LeaseGrantResponse{Header: fakeserver.Header(), ID: leases.Add(1), TTL: r.TTL}, nil
			case *pb.TxnRequest:
				if transactions.Add(1) == 1 {
					return nil, failure
				}
			}
			return handle(ctx, r)
		}),
		grpc.StreamInterceptor(func(srv any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			if strings.HasSuffix(info.FullMethod, "/LeaseKeepAlive") {
				return renewAll(s)
			}
			return handle(srv, s)
		}))
	var stdout, stderr bytes.Buffer
	a := newApp(strings.NewReader(""), &stdout, &stderr, []string{"PATH=/usr/bin:/bin"})
	a.run(strings.Fields(strings.ReplaceAll("--endpoints $SERVER "+command, "$SERVER", f.Address)))
	return stdout.String() + stderr.String(), strings.Join(f.Take(), "\n")
}

func renewAll(s grpc.ServerStream) error {
	for {
		var r pb.LeaseKeepAliveRequest
		if err := s.RecvMsg(&r); err != nil {
			return err
		}
		if err := s.SendMsg(&pb.LeaseKeepAliveResponse{Header: fakeserver.Header(), ID: r.ID, TTL: 60}); err != nil {
			return err
		}
	}
}

// The cleanup of a failed attempt can delete its key late, so the command must run under another key.
func TestRetriedLockHasANewKey(t *testing.T) {
	for _, failure := range []error{rpctypes.ErrGRPCTimeout, rpctypes.ErrGRPCCompacted} {
		output, requests := runAfterFailure(t, failure, "lock nightly printenv ETCD_LOCK_KEY")
		if !strings.HasPrefix(output, "nightly/2\n") || !strings.Contains(requests, "LeaseRevoke ID:1") {
			t.Errorf("after %v:\n%s\n%s", failure, output, requests)
		}
	}
}

// The first attempt could be applied after later writes.
func TestMirrorRepeatsOnlyRejectedWrites(t *testing.T) {
	for failure, repeats := range map[error]bool{
		rpctypes.ErrGRPCNoSpace:                       true,
		rpctypes.ErrGRPCNoLeader:                      true,
		rpctypes.ErrGRPCTimeout:                       false,
		rpctypes.ErrGRPCLeaderChanged:                 false,
		status.Error(codes.Unavailable, "EOF"):        false,
		status.Error(codes.Internal, "stream resets"): false,
	} {
		output, requests := runAfterFailure(t, failure, "make-mirror $SERVER --rev 30")
		stops := strings.Contains(output, "may still be applied") && strings.Contains(output, "to resume: --rev 30")
		if strings.Contains(requests, "Txn") != repeats || stops == repeats {
			t.Errorf("after %v:\n%s\n%s", failure, output, requests)
		}
	}
}
