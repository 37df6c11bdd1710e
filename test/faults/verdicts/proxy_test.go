package verdicts

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"path"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// The failures that a proxy can stage.
const (
	noFailure    = "none"
	outage       = "outage"        // nothing passes for outageLength
	silentWatch  = "silent-watch"  // the open watches never deliver again, and stay open
	endlessLease = "endless-lease" // new leases last for an hour longer than the responses say
	noHash       = "no-hash"
	noFencing    = "no-fencing"    // a fenced write loses its condition
	halfTransfer = "half-transfer" // a transfer loses its second put
)

const (
	outageLength = 8 * time.Second
	hour         = 3600 // in the unit of a TTL
)

// A proxy forwards the gRPC calls of one member.
type proxy struct {
	failure string
	member  *grpc.ClientConn
	since   atomic.Pointer[time.Time] // nil until the failure begins
}

// startProxy returns the proxy with its URL.
func startProxy(t *testing.T, member, failure string) (*proxy, string) {
	conn, err := grpc.NewClient(member, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{})))
	testkit.Must(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	p := &proxy{failure: failure, member: conn}
	server := grpc.NewServer(grpc.ForceServerCodec(rawCodec{}), grpc.UnknownServiceHandler(p.relay))
	go server.Serve(listener)
	t.Cleanup(func() {
		server.Stop()
		conn.Close()
	})
	return p, "http://" + listener.Addr().String()
}

func (p *proxy) begin() { p.since.Store(new(time.Now())) }

func (p *proxy) stages(failure string) bool { return p.failure == failure && p.since.Load() != nil }

func (p *proxy) relay(_ any, client grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(client)
	call, ctx := path.Base(method), client.Context()
	if call == "HashKV" && p.stages(noHash) {
		return status.Error(codes.Internal, "no hash")
	}
	wasOpen := p.since.Load() == nil
	p.awaitService(ctx)
	headers, _ := metadata.FromIncomingContext(ctx)
	member, err := p.member.NewStream(metadata.NewOutgoingContext(ctx, headers), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return err
	}
	go func() {
		defer member.CloseSend()
		for request := []byte(nil); client.RecvMsg(&request) == nil; {
			request = p.editRequest(call, request)
			_ = member.SendMsg(&request) // RecvMsg returns the reason
		}
	}()
	for {
		var response []byte
		err := member.RecvMsg(&response)
		if p.awaitService(ctx); call == "Watch" && wasOpen && p.stages(silentWatch) {
			<-ctx.Done()
			return ctx.Err()
		}
		if err != nil {
			if client.SetTrailer(member.Trailer()); errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
		if err := client.SendMsg(new(editResponse(call, response))); err != nil {
			return err
		}
	}
}

func (p *proxy) awaitService(ctx context.Context) {
	if p.stages(outage) {
		select {
		case <-time.After(outageLength - time.Since(*p.since.Load())):
		case <-ctx.Done():
		}
	}
}

func (p *proxy) editRequest(call string, request []byte) []byte {
	switch {
	case call == "LeaseGrant" && p.stages(endlessLease):
		return edit(request, func(r *pb.LeaseGrantRequest) { r.TTL += hour })
	case call == "Txn" && p.stages(noFencing) && bytes.Contains(request, []byte("/guarded")):
		return edit(request, func(r *pb.TxnRequest) { r.Compare = nil })
	case call == "Txn" && p.stages(halfTransfer) && bytes.Contains(request, []byte("/account/")):
		return edit(request, func(r *pb.TxnRequest) {
			if len(r.Compare) > 0 {
				r.Success = r.Success[:1]
			}
		})
	}
	return request
}

// editResponse hides the longer TTLs on every member, because a lease can be renewed through any of them.
func editResponse(call string, response []byte) []byte {
	switch call {
	case "LeaseGrant":
		return edit(response, func(r *pb.LeaseGrantResponse) { r.TTL %= hour })
	case "LeaseKeepAlive":
		return edit(response, func(r *pb.LeaseKeepAliveResponse) { r.TTL %= hour })
	}
	return response
}

func edit[T any, M interface {
	*T
	proto.Message
}](encoded []byte, change func(M)) []byte {
	message := M(new(T))
	if proto.Unmarshal(encoded, message) != nil {
		return encoded
	}
	change(message)
	encoded, _ = proto.Marshal(message) // it has just been decoded
	return encoded
}

type rawCodec struct{}

func (rawCodec) Name() string                  { return "proto" }
func (rawCodec) Marshal(v any) ([]byte, error) { return *v.(*[]byte), nil }

func (rawCodec) Unmarshal(data []byte, v any) error {
	*v.(*[]byte) = bytes.Clone(data)
	return nil
}
