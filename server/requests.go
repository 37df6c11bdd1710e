package server

import (
	"context"

	"github.com/quorumkv/quorumkv/server/port"
)

// requestCopies is how often a request is in memory while it is served: as a message, and as the proposal made of it.
const requestCopies = 2

// sizedRequest is a message with its size on the wire, which the codec notes: to add it up again would cost small requests something.
type sizedRequest[T any] struct {
	message T
	bytes   int
}

// measured is what the codec sees of a request.
type measured interface {
	measure(bytes int) (message any)
}

func (r *sizedRequest[T]) measure(bytes int) any {
	r.bytes = bytes
	return &r.message
}

// admitRequest waits for room for a large request, and returns what gives it back. One through the gateway has its room: see package gateway.
func (a *api) admitRequest(ctx context.Context, bytes int) (leave func(), err error) {
	if port.VisitorOf(ctx) == nil {
		return func() {}, nil
	}
	reservation, err := a.requests.ReserveReceived(ctx, int64(bytes), requestCopies)
	if err != nil {
		return nil, toStatus(err)
	}
	return reservation.Release, nil
}
