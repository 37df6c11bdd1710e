// Package standby lets a client add a standby learner with Cluster.MemberAdd, through gRPC metadata. etcd and earlier builds ignore the
// metadata and add an ordinary learner, so the server confirms it in the trailer.
package standby

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

const key = "quorumkv-standby"

// Add adds a learner, and reports whether the server has made it a standby learner.
func Add(ctx context.Context, conn *grpc.ClientConn, peerURLs []string) (r *clientv3.MemberAddResponse, confirmed bool, err error) {
	var trailer metadata.MD
	added, err := pb.NewClusterClient(conn).MemberAdd(metadata.AppendToOutgoingContext(ctx, key, "true"),
		&pb.MemberAddRequest{PeerURLs: peerURLs, IsLearner: true}, grpc.WaitForReady(true), grpc.Trailer(&trailer))
	return (*clientv3.MemberAddResponse)(added), len(trailer.Get(key)) > 0, clientv3.ContextError(ctx, err)
}

// Accept reports whether an incoming call was made by [Add], and if so confirms it.
func Accept(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, key)) > 0 && grpc.SetTrailer(ctx, metadata.Pairs(key, "true")) == nil
}
