package watchstream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/admission"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/watch"
)

const (
	// catchUpBytes is the size of a batch for a stream that is behind, while the memory budget for responses has plenty left.
	// Other batches have at most limits.SmallBytes, so a client that stops reading normally holds none of the budget.
	catchUpBytes = 512 << 10
	// HugeEvents is a number of events that the store never keeps in memory once it has flushed them, and flushBytes the memory
	// that the flush takes for each.
	HugeEvents = 16 << 10
	flushBytes = 256
	// retryDelay is how long a stream waits after it was refused memory.
	retryDelay = 100 * time.Millisecond
)

// batchReader reads and encodes the batches of one stream, within the memory budget for responses.
type batchReader struct {
	*Server
	relay    context.Context // nil unless the stream is relayed
	turn     readerTurn
	reserved reservation
	backlog  backlog
	behind   bool   // the last batch left history unread
	wanted   demand // of a large revision that the last batch has left out
}

// demand is what a large revision needs.
type demand struct {
	revision      int64
	events, bytes int
}

func newBatchReader(s *Server, relay context.Context) *batchReader {
	return &batchReader{Server: s, relay: relay, turn: readerTurn{server: s}, backlog: backlog{server: s, relayed: relay != nil}}
}

// read returns the responses for a work. They refer to no view of the store, because sending them may block indefinitely.
// The caller frees the batch, also after an error.
func (r *batchReader) read(ctx context.Context, work *watch.Work) (*encodedBatch, error) {
	defer r.reserved.release()
	defer r.turn.release()
	b := &encodedBatch{}
	err := r.fill(ctx, b, work)
	r.backlog.hold(b)
	if errors.Is(err, backend.ErrDamaged) {
		r.Logger.Error("watch failed: the state file may be corrupt", "error", err)
		r.Node.Damaged(err)
	}
	return b, err
}

func (r *batchReader) fill(ctx context.Context, b *encodedBatch, work *watch.Work) error {
	needsFile := work.NeedsFile()
	if needsFile {
		if err := r.turn.yield(ctx, 0); err != nil {
			return err
		}
	}
	if r.reserved.memory == nil && r.relay == nil && (needsFile || r.behind) {
		if p := r.Responses.TryReserveResponse(ctx, catchUpBytes); p != nil {
			r.reserved = reservation{memory: p, bytes: catchUpBytes}
		}
	}
	b.unreserved = r.backlog.admit()
	limit := min(max(r.reserved.bytes, b.unreserved), catchUpBytes)
	found, err := watch.Read(work, limit, func(bytes int) error { return r.turn.yield(ctx, bytes) })
	if err != nil {
		return err
	}
	r.behind, b.revision = found.Behind, found.Revision
	b.add(found.Responses, &r.reserved)
	if found.Large == nil {
		return nil
	}
	return r.addLarge(ctx, b, found.Large)
}

// addLarge adds a revision that needs a reservation of its own. If the memory is not available at once, the revision is left
// for a later batch, so that the stream does not hold an old view while it waits.
func (r *batchReader) addLarge(ctx context.Context, b *encodedBatch, large *watch.Large) error {
	if need := (demand{large.Revision, large.Events, chunked(large.Bytes)}); r.reserved.bytes < need.bytes {
		r.turn.release()
		var tooLarge *limits.TooLargeError
		switch err := r.reserve(ctx, need, r.Responses.ReserveResponseNow); {
		case errors.As(err, &tooLarge):
			r.cancel(ctx, b, large, tooLarge)
			return nil
		case err != nil:
			r.wanted = need
			return ctx.Err()
		}
	}
	return b.addLarge(large, &r.reserved)
}

// errFlushFirst delays a huge revision on a member that lacks the memory to flush it and to send it at the same time.
var errFlushFirst = errors.New("the revision has to be flushed first")

func (r *batchReader) reserve(
	ctx context.Context, d demand, reserve func(context.Context, int64) (*limits.ResponseReservation, error),
) error {
	r.reserved.release()
	if v := r.Node.View(); d.events >= HugeEvents && v != nil && v.KV.Recent(d.revision) &&
		r.Responses.Available(0) < max(r.Responses.Size(), int64(d.bytes))+int64(d.events)*flushBytes {
		return errFlushFirst
	}
	total := int64(d.bytes)
	if r.relay != nil {
		// The reservation belongs to the relay's connection, and the wait still ends with ctx.
		relay, cancel := context.WithCancel(r.relay)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		ctx, total = relay, limits.InProcessCopies*total
	}
	p, err := reserve(ctx, total)
	if err == nil {
		r.reserved = reservation{memory: p, bytes: d.bytes, relayed: r.relay != nil}
	}
	return err
}

// cancel ends the watchers of a revision that can never fit.
func (r *batchReader) cancel(ctx context.Context, b *encodedBatch, large *watch.Large, why *limits.TooLargeError) {
	reason := fmt.Sprintf("etcdserver: watch canceled: the events of revision %d need %d MiB of memory, and this member has %d MiB "+
		"available: watch a smaller range or without prev_kv, resume after that revision, or give the member more memory",
		large.Revision, why.Need>>20, why.Available>>20)
	for _, id := range large.Cancel() {
		r.Rejected(ctx, guards.ResponseMemory.Reject(errors.New(reason)))
		b.responses = append(b.responses, encodedResponse{id: id, cancelReason: reason})
	}
}

// awaitMemory waits, without a time limit, for the memory that the last batch did not get, and keeps it for the next batch.
func (r *batchReader) awaitMemory(ctx context.Context, stopped <-chan struct{}) error {
	if r.wanted.bytes == 0 {
		return nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-stopped:
			cancel(raftnode.ErrStopped)
		case <-ctx.Done():
		}
	}()
	for {
		var tooLarge *limits.TooLargeError
		if err := r.reserve(ctx, r.wanted, r.Responses.ReserveResponse); err == nil || errors.As(err, &tooLarge) {
			r.wanted = demand{}
			return nil
		}
		if limits.Backoff(ctx, retryDelay) != nil {
			return context.Cause(ctx)
		}
	}
}

// readerTurn is a stream's place among the watches that catch up. A batch that is short and in memory takes none.
type readerTurn struct {
	server *Server
	read   *admission.Read // nil while the stream has no turn
}

// yield reports work done, in bytes of history, and waits for the stream's next turn.
func (t *readerTurn) yield(ctx context.Context, bytes int) (err error) {
	if t.read != nil {
		return t.read.Pause(int64(bytes))
	}
	t.read, err = t.server.AwaitTurn(ctx, catchUpBytes)
	return err
}

func (t *readerTurn) release() {
	if t.read != nil {
		t.read.End()
		t.read = nil
	}
}

// reservation is memory from the budget for responses that holds no data yet.
type reservation struct {
	memory  *limits.ResponseReservation // nil without a reservation
	bytes   int
	relayed bool // it also covers the copies of a relay
}

func (r *reservation) release() {
	if r.memory != nil {
		r.memory.Release()
	}
	*r = reservation{}
}

// encodedBatch is the responses to one work.
type encodedBatch struct {
	revision   int64
	responses  []encodedResponse
	events     eventBuffer
	held       reservation // ends when the batch is freed
	unreserved int         // the size up to which the events need no reservation
	small      bool        // the events are in one plain buffer
}

// encodedResponse has events, or a reason why the watcher ends, or is a progress notification.
type encodedResponse struct {
	id           int64
	fragment     bool            // allowed
	messages     []encodedEvents // adjacent responses with the same events share the slice
	compacted    int64
	cancelReason string
}

// encodedEvents is the part of encodedBatch.events that goes into one WatchResponse, unless that is fragmented.
type encodedEvents struct {
	revision        int64 // for the header
	count, from, to int
}

// messagesOf lays out the events of a response from an offset on: in a message for each revision if the watcher is live, else in one.
func messagesOf(r *watch.Response, offset int) (messages []encodedEvents) {
	for events := r.Events; len(events) > 0; {
		m := encodedEvents{revision: r.Revision, count: len(events), from: offset}
		if r.Live {
			m.revision, m.count = events[0].Rev.Main, 1
			for m.count < len(events) && events[m.count].Rev.Main == m.revision {
				m.count++
			}
		}
		offset += eventsSize(events[:m.count])
		m.to, events = offset, events[m.count:]
		messages = append(messages, m)
	}
	return messages
}

// add encodes responses. Adjacent responses with the same slice of events share its encoding.
func (b *encodedBatch) add(responses []watch.Response, reserved *reservation) {
	var distinct [][]watch.Event
	var last []encodedEvents
	size := 0
	b.responses = make([]encodedResponse, len(responses))
	for i, r := range responses {
		e := &b.responses[i]
		e.id, e.fragment, e.compacted = r.ID, r.Fragment, r.Compacted
		if r.Compacted > 0 {
			e.cancelReason = compactedReason
		}
		if len(r.Events) == 0 {
			continue
		}
		if n := len(distinct); n == 0 || &distinct[n-1][0] != &r.Events[0] {
			distinct = append(distinct, r.Events)
			last = messagesOf(&r, size)
			size = last[len(last)-1].to
		}
		e.messages = last
	}
	if len(distinct) == 0 {
		return
	}
	b.allocate(reserved, size)
	defer b.events.finish()
	for _, events := range distinct {
		for i := range events {
			b.events.writeEvent(&events[i])
		}
	}
}

// addLarge encodes a large revision straight from the store. The batch must have no other events.
func (b *encodedBatch) addLarge(large *watch.Large, reserved *reservation) error {
	b.allocate(reserved, large.Bytes)
	defer b.events.finish()
	count := 0
	responses, err := large.Read(func(e *watch.Event) {
		b.events.writeEvent(e)
		count++
	})
	messages := []encodedEvents{{revision: large.Revision, count: count, to: b.events.len}}
	for _, r := range responses {
		b.responses = append(b.responses, encodedResponse{id: r.ID, fragment: r.Fragment, messages: messages})
	}
	return err
}

// allocate prepares for events of at most so many bytes. More than limits.SmallBytes take over the reservation, which then ends as gRPC
// sends them. The reservation of a small or relayed batch ends when the batch is freed.
func (b *encodedBatch) allocate(reserved *reservation, bytes int) {
	if b.small = bytes <= limits.SmallBytes; b.small {
		b.events.open = new(make([]byte, 0, bytes))
	}
	switch {
	case bytes <= b.unreserved:
		return
	case reserved.relayed:
		b.held = *reserved
	case b.small:
		reserved.memory.ShrinkTo(int64(bytes))
		b.held = *reserved
	default:
		b.events.reservation = reserved.memory
	}
	*reserved = reservation{}
}

// free drops the batch's references to its events. gRPC holds its own until it has sent them.
func (b *encodedBatch) free() {
	b.held.release()
	b.events.free()
}
