package script

import (
	"context"
	"fmt"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// Node is where requests go.
type Node struct {
	KV          pb.KVClient
	Watch       pb.WatchClient
	Lease       pb.LeaseClient
	Maintenance pb.MaintenanceClient
	Auth        pb.AuthClient
	MemberID    uint64 // for a Session
}

// NewNode returns the services behind a connection.
func NewNode(conn grpc.ClientConnInterface) Node {
	return Node{KV: pb.NewKVClient(conn), Watch: pb.NewWatchClient(conn), Lease: pb.NewLeaseClient(conn),
		Maintenance: pb.NewMaintenanceClient(conn), Auth: pb.NewAuthClient(conn)}
}

// Response is what all answers are.
type Response interface {
	proto.Message
	GetHeader() *pb.ResponseHeader
}

// Send makes the call that a request is for. Streams are opened for it, and end with the answer.
func (n Node) Send(ctx context.Context, request any) (Response, error) {
	switch r := request.(type) {
	case *pb.PutRequest:
		return n.KV.Put(ctx, r)
	case *pb.RangeRequest:
		return n.KV.Range(ctx, r)
	case *Stream:
		return n.stream(ctx, r.RangeRequest)
	case *pb.DeleteRangeRequest:
		return n.KV.DeleteRange(ctx, r)
	case *pb.TxnRequest:
		return n.KV.Txn(ctx, r)
	case *pb.CompactionRequest:
		return n.KV.Compact(ctx, r)
	case *pb.HashKVRequest:
		return n.Maintenance.HashKV(ctx, r)
	case *pb.LeaseGrantRequest:
		return n.Lease.LeaseGrant(ctx, r)
	case *pb.LeaseRevokeRequest:
		return n.Lease.LeaseRevoke(ctx, r)
	case *pb.LeaseTimeToLiveRequest:
		return n.Lease.LeaseTimeToLive(ctx, r)
	case *pb.LeaseLeasesRequest:
		return n.Lease.LeaseLeases(ctx, r)
	case *pb.LeaseKeepAliveRequest:
		return n.keepAlive(ctx, r)
	case *pb.WatchCreateRequest:
		return n.watch(ctx, r)
	default:
		return n.sendUsers(ctx, request)
	}
}

// keepAlive renews a lease once.
func (n Node) keepAlive(ctx context.Context, r *pb.LeaseKeepAliveRequest) (Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := n.Lease.LeaseKeepAlive(ctx)
	if err != nil {
		return nil, err
	}
	if err := stream.Send(r); err != nil && err != io.EOF { // after an EOF, Recv has the error
		return nil, err
	}
	return stream.Recv()
}

// watch returns the answer to the creation of a watch.
func (n Node) watch(ctx context.Context, r *pb.WatchCreateRequest) (Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := n.Watch.Watch(ctx)
	if err != nil {
		return nil, err
	}
	create := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}
	if err := stream.Send(create); err != nil && err != io.EOF {
		return nil, err
	}
	return stream.Recv()
}

// stream merges the chunks and checks their form: disjoint keys, and header, more and count in the last one only.
func (n Node) stream(ctx context.Context, r *pb.RangeRequest) (Response, error) {
	receive, err := n.KV.RangeStream(ctx, r)
	if err != nil {
		return nil, err
	}
	merged := &pb.RangeResponse{}
	finished := false
	for {
		chunk, err := receive.Recv()
		if err == io.EOF {
			if !finished {
				return nil, fmt.Errorf("the stream ended without a header")
			}
			return merged, nil
		}
		if err != nil {
			return nil, err
		}
		part := chunk.GetRangeResponse()
		if finished {
			return nil, fmt.Errorf("a chunk follows the one with the header")
		}
		finished = part.GetHeader() != nil
		if !finished && (part.GetMore() || part.GetCount() != 0) {
			return nil, fmt.Errorf("a chunk without a header has more or count")
		}
		if len(merged.Kvs) > 0 && len(part.GetKvs()) > 0 &&
			string(merged.Kvs[len(merged.Kvs)-1].Key) >= string(part.Kvs[0].Key) {
			return nil, fmt.Errorf("chunks overlap at %q", part.Kvs[0].Key)
		}
		proto.Merge(merged, part)
	}
}
