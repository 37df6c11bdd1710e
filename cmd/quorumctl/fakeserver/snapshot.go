package fakeserver

import (
	"google.golang.org/grpc"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
)

// Snapshot sends the state after the changes that Watch sends.
func (f *Server) Snapshot(r *pb.SnapshotRequest, stream grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	if err := f.record("Snapshot", r); err != nil {
		return err
	}
	for _, m := range fakesnapshot.Messages(f.snapshot) {
		if err := stream.Send(m); err != nil {
			return err
		}
	}
	return nil
}
