// Package leasepreview lets the web UI ask LeaseTimeToLive for only those keys that it shows. The request and the number of omitted keys
// travel as gRPC metadata.
package leasepreview

import (
	"context"
	"fmt"
	"iter"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

const (
	requestKey = "quorumkv-lease-preview"
	omittedKey = "quorumkv-lease-keys-omitted"

	// shownKeys is how many keys a preview has in any case.
	shownKeys = 20
	// maxKeys bounds a preview with many lock and election keys.
	maxKeys = 500
)

// Request returns a context for calls that ask for a preview.
func Request(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, requestKey, "1")
}

// Requested reports whether an incoming call asks for a preview.
func Requested(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, requestKey)) > 0
}

// Select returns the first keys of a lease, and later ones that stand for a lock or an election: etcd's clients end those with the id of
// the lease. It reports the number of the other keys in the response header of the call.
func Select(ctx context.Context, id int64, keys iter.Seq[string]) (selected [][]byte) {
	suffix, omitted := fmt.Sprintf("/%x", uint64(id)), 0
	for key := range keys {
		if len(selected) < shownKeys || len(selected) < maxKeys && strings.HasSuffix(key, suffix) {
			selected = append(selected, []byte(key))
		} else {
			omitted++
		}
	}
	_ = grpc.SetHeader(ctx, metadata.Pairs(omittedKey, strconv.Itoa(omitted))) // fails only when the call has ended
	return selected
}

// Omitted returns the number of keys that a response with this header leaves out.
func Omitted(header metadata.MD) int {
	omitted, _ := strconv.Atoi(strings.Join(header.Get(omittedKey), "")) // 0 without the header
	return omitted
}
