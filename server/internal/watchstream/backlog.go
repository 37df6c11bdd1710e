package watchstream

import (
	"context"

	"google.golang.org/grpc/mem"

	"github.com/quorumkv/quorumkv/server/internal/limits"
)

// A small batch needs no reservation, so ordinary watches never wait behind large responses. But thousands of streams may stop reading,
// and gRPC would queue several batches for each. Two rules bound that memory:
//
//   - A stream waits until gRPC has sent a small batch before it reads the next one, except for the first unconfirmedBytes.
//   - While the small batches of all streams exceed [Server.BatchMemory], a batch over tinyBytes needs a reservation too.

const (
	// unconfirmedBytes is the memory that a stream may pass to gRPC without waiting until it is sent.
	unconfirmedBytes = 8 << 10
	// tinyBytes is the size of a batch that never needs a reservation.
	tinyBytes = 4 << 10
	// messageBytes is about the memory of a message in gRPC's queue, without its events.
	messageBytes = 384
	// maxQueuedMessages is about how many of the smallest messages gRPC queues for a stream before a send blocks.
	maxQueuedMessages = 1 << 10
	// minReturnedBytes is the capacity from which gRPC returns a buffer to its pool.
	minReturnedBytes = 1<<10 + 1
)

// backlog accounts for the small batches of one stream.
type backlog struct {
	mem.NopBufferPool
	server  *Server
	relayed bool

	charged     int64 // the stream's part of Server.batchBytes
	unconfirmed int
	sent        chan struct{} // closed when gRPC has sent the current batch; nil if the stream need not wait for that
}

// admit returns how large the next batch may be without a reservation, and charges that much until the real size is known.
func (l *backlog) admit() (bytes int) {
	if l.charge(limits.SmallBytes) <= l.server.BatchMemory {
		return limits.SmallBytes
	}
	l.charge(tinyBytes)
	return tinyBytes
}

// charge replaces the stream's charge, and returns the total of all streams.
func (l *backlog) charge(bytes int) (total int64) {
	if l.relayed {
		bytes *= limits.InProcessCopies
	}
	change := int64(bytes) - l.charged
	l.charged += change
	return l.server.batchBytes.Add(change)
}

// hold charges the real size of an encoded batch. If the stream has to wait for the batch, gRPC will return its buffer to l.
func (l *backlog) hold(b *encodedBatch) {
	if !b.small || b.events.len == 0 {
		l.charge(0)
		return
	}
	messages := 0
	for i := range b.responses {
		messages += len(b.responses[i].messages)
	}
	bytes := b.events.len + min(messages, maxQueuedMessages)*messageBytes
	if b.held.memory == nil {
		l.charge(bytes)
	} else {
		l.charge(bytes - b.events.len) // the reservation covers the events
	}
	if l.unconfirmed += bytes; l.unconfirmed < unconfirmedBytes {
		return
	}
	data := b.events.chunks[0].ReadOnlyData()
	if cap(data) < minReturnedBytes {
		data = append(make([]byte, 0, minReturnedBytes), data...)
	}
	l.unconfirmed, l.sent = 0, make(chan struct{})
	b.events.chunks[0] = mem.NewBuffer(&data, l)
}

// Put implements [mem.BufferPool].
func (l *backlog) Put(*[]byte) { close(l.sent) }

// awaitSent waits for the batch that hold has chosen, if any. The caller has freed its own references to the events.
func (l *backlog) awaitSent(ctx context.Context, feed *Feed, sending *limits.Progress) error {
	if l.sent == nil {
		return nil
	}
	sending.Begin()
	defer sending.End()
	if _, err := await(ctx, feed, l.sent); err != nil {
		return err
	}
	l.sent = nil
	return nil
}
