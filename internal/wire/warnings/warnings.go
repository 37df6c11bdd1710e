// Package warnings carries a member's warnings in the gRPC trailer of a response. They stay out of StatusResponse.Errors, because
// tools such as Cluster API consider a member with any error unhealthy.
package warnings

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

const key = "quorumkv-warning-bin" // binary, because file names need not be ASCII

// Send adds warnings to the response of the gRPC call of ctx.
func Send(ctx context.Context, warnings []string) {
	if len(warnings) > 0 {
		_ = grpc.SetTrailer(ctx, metadata.MD{key: warnings}) // fails only outside a gRPC call
	}
}

// Read returns the warnings in the trailer of a response.
func Read(trailer metadata.MD) []string { return trailer.Get(key) }

// Status returns the status of the member at conn for display: Errors also lists the warnings, each with the prefix "warning: ".
func Status(ctx context.Context, conn *grpc.ClientConn) (*clientv3.StatusResponse, error) {
	var trailer metadata.MD
	status, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.WaitForReady(true), grpc.Trailer(&trailer))
	if err != nil {
		return nil, clientv3.ContextError(ctx, err)
	}
	for _, warning := range Read(trailer) {
		status.Errors = append(status.Errors, "warning: "+warning)
	}
	return (*clientv3.StatusResponse)(status), nil
}
