package failover

import (
	"context"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/server/v3electionpb"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Kind is a group of calls or probes that a member treats alike.
type Kind uint8

const (
	// Write needs a quorum, and must not be repeated once its handler has begun.
	Write Kind = iota
	// Read needs a quorum, and can be repeated at any time.
	Read
	// Login is a Read. clientv3 logs in before it opens a stream, with that stream's metadata.
	Login
	// LocalRead is a serializable read.
	LocalRead
	// Watch is a stream of watches.
	Watch
	// KeepAlive is a stream of lease renewals.
	KeepAlive
	// Subscription is any other stream that lasts as long as its client likes.
	Subscription
	// Maintenance is about this member, and has a revision in its response header.
	Maintenance
	// Other is any other call. It needs nothing, or it makes calls of the kinds above.
	Other

	// Handshake is the HTTP/2 handshake of a new connection, without which a gRPC client sends no call.
	Handshake

	// LiveProbe asks whether the member should keep running: /livez and /health?serializable=true.
	LiveProbe
	// ReadProbe asks whether it serves serializable reads: /readyz/serializable_read.
	ReadProbe
	// BalancerProbe asks whether a proxy should keep clients on it: /readyz/serving.
	BalancerProbe
	// WriteProbe asks whether it completes writes: /readyz/linearizable_read, /health and grpc.health.v1.
	WriteProbe
	// ReadyNotice is the notification that a start has succeeded, in the server log and to systemd.
	ReadyNotice

	kindCount
)

// Call is what the table needs to know about a call.
type Call struct {
	Kind           Kind
	Stream         bool
	RequiresLeader bool
	// Inspects is set for a call with [apiext.WithInspection].
	Inspects bool
	// Redirectable is set if the client repeats the call at its next endpoint after [apiext.ErrRedirect].
	Redirectable bool
	// Returned is set if the call keeps coming back after redirects: its client has no other endpoint, or none that serves.
	Returned bool
}

// CallOf describes an incoming call. The request of a stream is nil until the stream's handler has received it.
func CallOf(ctx context.Context, method string, request any) Call {
	return Call{Kind: KindOf(method, request), Stream: request == nil, RequiresLeader: RequiresLeader(ctx), Inspects: apiext.Inspects(ctx)}
}

// KindOf classifies a call by its method and its request, which may be nil as for [CallOf].
func KindOf(method string, request any) Kind {
	switch r := request.(type) {
	case nil:
		return kindOfStream(method)
	case *pb.RangeRequest:
		return kindOfRead(r.Serializable)
	case *pb.TxnRequest:
		if !apply.TxnIsReadOnly(r) {
			return Write
		}
		return kindOfRead(apply.TxnIsSerializable(r))
	case *pb.AuthenticateRequest:
		return Login
	case *pb.LeaseTimeToLiveRequest:
		return Read
	case *pb.MemberListRequest:
		if r.Linearizable {
			return Read
		}
		return Maintenance
	}
	switch service, _, _ := strings.Cut(method[1:], "/"); service {
	case "etcdserverpb.KV", "etcdserverpb.Lease", "etcdserverpb.Auth", "etcdserverpb.Cluster", "v3lockpb.Lock", "v3electionpb.Election":
		return Write
	case "etcdserverpb.Maintenance":
		return Maintenance
	}
	return Other
}

func kindOfStream(method string) Kind {
	switch method {
	case pb.KV_RangeStream_FullMethodName:
		return Read
	case pb.Watch_Watch_FullMethodName:
		return Watch
	case pb.Lease_LeaseKeepAlive_FullMethodName:
		return KeepAlive
	case v3electionpb.Election_Observe_FullMethodName, healthpb.Health_Watch_FullMethodName:
		return Subscription
	}
	return Other
}

func kindOfRead(serializable bool) Kind {
	if serializable {
		return LocalRead
	}
	return Read
}

// Evictable reports whether a call waits for a quorum, and can be redirected after its handler has begun.
func (k Kind) Evictable() bool { return k == Read || k == Login }

// OpenEnded reports whether only its client ends a call. A wait for a lock is no such call: it ends with the watch that it has opened.
func (k Kind) OpenEnded() bool { return k == Watch || k == KeepAlive || k == Subscription }

// FromGoClient recognizes clientv3. An in-process call does not count even with its caller's metadata, because the lock service may already
// have proposed something for that caller.
func FromGoClient(ctx context.Context) bool {
	agent := metadata.ValueFromIncomingContext(ctx, "user-agent")
	return port.VisitorOf(ctx) != nil && len(agent) > 0 && strings.Contains(agent[0], "grpc-go/") &&
		len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)) > 0
}

// RequiresLeader reports whether a call was made with clientv3.WithRequireLeader.
func RequiresLeader(ctx context.Context) bool {
	v := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)
	return len(v) > 0 && v[0] == rpctypes.MetadataHasLeader
}
