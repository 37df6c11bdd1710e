// Package apiext has both sides of the extensions that QuorumKV adds to calls of the etcd API without changing their messages. All
// but [ErrRedirect] and [EarlyHandshakeSetting] use gRPC metadata, which etcd, its clients and earlier builds ignore.
package apiext

import (
	"context"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Metadata keys.
const (
	authOnlyKey   = "quorumkv-snapshot-auth-only" // Snapshot request
	standbyKey    = "quorumkv-standby"            // MemberAdd request and trailer
	inspectionKey = "quorumkv-stale-reads"        // any request
	warningKey    = "quorumkv-warning-bin"        // any trailer; binary, because file names need not be ASCII
	quotaUsedKey  = "quorumkv-quota-used"         // Status trailer
	silentKey     = "quorumkv-silent"             // Status trailer of a leader
)

// RedirectMessage is the text by which clientv3 recognizes a request that was never sent.
const RedirectMessage = "there is no connection available"

// ErrRedirect makes clientv3 repeat any request, even a write, at its next endpoint. It must never follow a proposal.
var ErrRedirect = status.Error(codes.Unavailable, RedirectMessage)

// WithAuthOnly returns a context for a Snapshot call that needs users and roles only. The response is a valid snapshot file without
// keys and leases. etcd and earlier builds send everything.
func WithAuthOnly(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, authOnlyKey, "true")
}

// AuthOnly reports whether an incoming call was made with [WithAuthOnly].
func AuthOnly(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, authOnlyKey)) > 0
}

// AddStandby adds a learner, and reports whether the server has made it a standby learner. etcd and earlier builds add an ordinary one.
func AddStandby(ctx context.Context, conn *grpc.ClientConn, peerURLs []string) (r *clientv3.MemberAddResponse, confirmed bool, err error) {
	var trailer metadata.MD
	added, err := pb.NewClusterClient(conn).MemberAdd(metadata.AppendToOutgoingContext(ctx, standbyKey, "true"),
		&pb.MemberAddRequest{PeerURLs: peerURLs, IsLearner: true}, grpc.WaitForReady(true), grpc.Trailer(&trailer))
	return (*clientv3.MemberAddResponse)(added), len(trailer.Get(standbyKey)) > 0, clientv3.ContextError(ctx, err)
}

// AcceptStandby reports whether an incoming call was made by [AddStandby], and if so confirms it.
func AcceptStandby(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, standbyKey)) > 0 && grpc.SetTrailer(ctx, metadata.Pairs(standbyKey, "true")) == nil
}

// SendWarnings adds warnings to the response of the gRPC call of ctx. They stay out of StatusResponse.Errors, because tools such as
// Cluster API consider a member with any error unhealthy.
func SendWarnings(ctx context.Context, warnings []string) {
	if len(warnings) > 0 {
		_ = grpc.SetTrailer(ctx, metadata.MD{warningKey: warnings}) // fails only outside a gRPC call
	}
}

// Warnings returns the warnings in the trailer of a response.
func Warnings(trailer metadata.MD) []string { return trailer.Get(warningKey) }

// SendQuotaUsed adds the bytes that count towards the storage quota to the response of the Status call of ctx. With compression they
// can exceed the size of the database file, which is all that StatusResponse has.
func SendQuotaUsed(ctx context.Context, used int64) {
	_ = grpc.SetTrailer(ctx, metadata.Pairs(quotaUsedKey, strconv.FormatInt(used, 10))) // fails only outside a gRPC call
}

// QuotaUsed returns the quota of the member at conn, and how much of it is used. For etcd and earlier builds, that is the used part
// of the file.
func QuotaUsed(ctx context.Context, conn grpc.ClientConnInterface) (used, quota int64, err error) {
	r, trailer, err := StatusWithTrailer(ctx, conn)
	used = r.GetDbSizeInUse()
	if values := trailer.Get(quotaUsedKey); err == nil && len(values) == 1 {
		used, err = strconv.ParseInt(values[0], 10, 64)
	}
	return used, r.GetDbSizeQuota(), err
}

// StatusWithTrailer waits for the connection, and does not retry.
func StatusWithTrailer(ctx context.Context, conn grpc.ClientConnInterface) (*pb.StatusResponse, metadata.MD, error) {
	var trailer metadata.MD
	r, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.WaitForReady(true), grpc.Trailer(&trailer))
	return r, trailer, err
}
