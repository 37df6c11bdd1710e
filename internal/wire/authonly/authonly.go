// Package authonly lets a client ask Maintenance.Snapshot for users and roles only, through gRPC metadata. The response is a valid
// snapshot file without keys and leases. etcd and earlier builds ignore the metadata and send everything.
package authonly

import (
	"context"

	"google.golang.org/grpc/metadata"
)

const key = "quorumkv-snapshot-auth-only"

// Request returns a context for a Snapshot call that needs no keys.
func Request(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, key, "true")
}

// Requested reports whether an incoming call was made with [Request].
func Requested(ctx context.Context) bool { return len(metadata.ValueFromIncomingContext(ctx, key)) > 0 }
