// Package quotause carries the bytes that count towards the storage quota in the gRPC trailer of the Status response. With compression they
// can exceed the size of the database file, which is all that StatusResponse has.
package quotause

import (
	"context"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

const key = "quorumkv-quota-used"

// Send adds the bytes to the response of the gRPC call of ctx.
func Send(ctx context.Context, used int64) {
	_ = grpc.SetTrailer(ctx, metadata.Pairs(key, strconv.FormatInt(used, 10))) // fails only outside a gRPC call
}

// Ask returns the quota of the member at conn, and how much of it is used. For etcd and older builds, that is the used part of the file.
func Ask(ctx context.Context, conn grpc.ClientConnInterface) (used, quota int64, err error) {
	var trailer metadata.MD
	status, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.WaitForReady(true), grpc.Trailer(&trailer))
	used = status.GetDbSizeInUse()
	if values := trailer.Get(key); err == nil && len(values) == 1 {
		used, err = strconv.ParseInt(values[0], 10, 64)
	}
	return used, status.GetDbSizeQuota(), err
}
