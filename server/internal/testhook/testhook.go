// Package testhook lets package servertest control a member. The hooks travel in the context of server.Open, which keeps them
// out of the exported API.
package testhook

import (
	"context"

	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/server/port"
)

// Hooks change how a member runs. The zero value changes nothing.
type Hooks struct {
	// Listeners are used instead of the URLs of a setting, such as "listen-peer-urls".
	Listeners map[string][]*port.Listener
	// Faults apply to all peer traffic, instead of the faults of drills. The member does not close the injector.
	Faults *fault.Injector
	// NoHandover makes a leader stop without transferring its leadership.
	NoHandover bool
	// SegmentBytes replaces the default size of a WAL segment.
	SegmentBytes int64
}

type key struct{}

// With returns a context that carries h.
func With(ctx context.Context, h Hooks) context.Context { return context.WithValue(ctx, key{}, h) }

// From returns the Hooks of ctx, or the zero value.
func From(ctx context.Context) Hooks {
	h, _ := ctx.Value(key{}).(Hooks)
	return h
}
