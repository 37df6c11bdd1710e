package limits

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc/mem"
)

// PieceBytes is the unit in which the progress of a response is measured.
const PieceBytes = 32 << 10

// Progress tells a slow reader of one call from a stalled one. The bytes of a connection cannot, because HTTP/2 has flow control for
// each stream. It counts the sends that have begun and ended, so a response that is still being built does not look unread.
type Progress struct{ begun, ended atomic.Uint64 }

type progressKey struct{}

// WithProgress returns a context whose reservations share one Progress. A stream needs that, because a response waits for as long as the
// client reads the earlier ones.
func WithProgress(ctx context.Context) (context.Context, *Progress) {
	p := new(Progress)
	return context.WithValue(ctx, progressKey{}, p), p
}

func progressOf(ctx context.Context) *Progress {
	if p, ok := ctx.Value(progressKey{}).(*Progress); ok {
		return p
	}
	return new(Progress)
}

// Begin records a send that ends only if the client reads.
func (p *Progress) Begin() { p.begun.Add(1) }

// End records the end of such a send.
func (p *Progress) End() { p.ended.Add(1) }

// Track takes over a complete message, and returns the same bytes in pieces, each of which counts as progress when gRPC has sent it.
func (r *ResponseReservation) Track(message mem.BufferSlice) mem.BufferSlice {
	pieces := make(mem.BufferSlice, 0, len(message))
	for _, whole := range message {
		if mem.IsBelowBufferPoolingThreshold(whole.Len()) { // gRPC would not return its piece
			pieces = append(pieces, whole)
			continue
		}
		for rest := whole.ReadOnlyData(); len(rest) > 0; {
			p := &piece{data: rest, whole: whole, progress: r.inner.progress}
			if len(rest) > 2*PieceBytes { // so the last piece is not too small either
				p.data = rest[:PieceBytes]
			}
			whole.Ref()
			p.progress.Begin()
			pieces, rest = append(pieces, mem.NewBuffer(&p.data, p)), rest[len(p.data):]
		}
		whole.Free()
	}
	return pieces
}

// piece is a part of a buffer, and the [mem.BufferPool] to which gRPC returns that part.
type piece struct {
	mem.NopBufferPool
	data     []byte
	whole    mem.Buffer
	progress *Progress
}

func (p *piece) Put(*[]byte) {
	p.progress.End()
	p.whole.Free()
}
