package limits

import (
	"context"
	"runtime"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/quorumkv/quorumkv/internal/wire/buffers"
	"github.com/quorumkv/quorumkv/server/internal/admission"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/server/port"
)

// Reservation is a number of bytes taken from a [Budget].
type Reservation struct {
	budget *Budget
	reader *port.Visitor // the connection that has to read the response; nil for a request, and for the member itself
	owner  *port.Visitor // the connection that is charged in the fair queue; nil for the member itself
	user   string        // of reader, for the server log
	holds  int64         // memory that the call takes while it waits
	watch  bool          // it is for the events of a watch
	ready  chan error    // receives once each time that the call may stop waiting

	progress *Progress // of the call; nil for a request

	// Guarded by budget.mu.
	entry     *admission.Entry[*Reservation] // nil unless it is queued
	bytes     int64
	overdraft int64  // its part of budget.overdrawn
	oversized bool   // it was granted outside the budget
	buffers   int    // that gRPC has not returned yet
	delivered sample // of the bytes that reader has received
	sent      sample // of progress
	round     round  // since sent last changed
}

// Release returns the reservation to its budget. Further calls do nothing.
func (r *Reservation) Release() {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.remove(r)
	b.dispatch()
}

// ResponseReservation is the reservation for one response. It is also the pool to which gRPC returns the response's buffers: each
// returned buffer shrinks it, and the last one ends it.
//
// The budget refers only to the inner Reservation, and the buffers refer to the ResponseReservation. So if gRPC drops the buffers
// without returning them, the ResponseReservation becomes garbage, and its cleanup releases the memory.
type ResponseReservation struct {
	inner *Reservation
	// stopWatching cancels the release at the end of the client's connection.
	stopWatching func() (stopped bool)
	// caller holds the memory of an in-process call instead of inner, which is empty then. It outlasts the buffers, and ends with the
	// caller's context or with Release.
	caller *Reservation
}

var _ mem.BufferPool = (*ResponseReservation)(nil)

// ReserveResponse waits for the memory of a large response to the call of ctx. It fails as [Budget.Reserve] does. The caller
// either hands buffers to gRPC with [ResponseReservation.Buffer] and [ResponseReservation.Track], or releases the reservation.
func (b *Budget) ReserveResponse(ctx context.Context, bytes int64) (*ResponseReservation, error) {
	return b.reserveResponse(ctx, bytes, true)
}

// ReserveResponseNow is ReserveResponse for a caller that holds a view of the store or an admission slot. It fails with [ErrWouldWait]
// instead of waiting.
func (b *Budget) ReserveResponseNow(ctx context.Context, bytes int64) (*ResponseReservation, error) {
	return b.reserveResponse(ctx, bytes, false)
}

func (b *Budget) reserveResponse(ctx context.Context, bytes int64, wait bool) (*ResponseReservation, error) {
	r := &Reservation{budget: b, reader: port.VisitorOf(ctx), user: authz.LogName(ctx), bytes: bytes, watch: isWatch(ctx), progress: progressOf(ctx)}
	caller := b.callers.of(ctx)
	if caller != nil {
		r.reader, r.bytes, r.progress = port.VisitorOf(caller), InProcessCopies*bytes, progressOf(caller)
	}
	if err := b.acquire(ctx, r, wait); err != nil {
		return nil, err
	}
	if caller == nil {
		return r.forResponse(), nil
	}
	context.AfterFunc(caller, r.Release)
	response := (&Reservation{budget: b, progress: new(Progress)}).forResponse()
	response.caller = r
	return response, nil
}

// TryReserveResponse is ReserveResponse for a response that can do with less memory. It never waits, and returns nil unless the queue is
// empty and the budget stays at most half used.
func (b *Budget) TryReserveResponse(ctx context.Context, bytes int64) *ResponseReservation {
	client := port.VisitorOf(ctx)
	r := &Reservation{
		budget: b, reader: client, owner: client, user: authz.LogName(ctx), bytes: bytes, watch: isWatch(ctx), progress: progressOf(ctx),
	}
	b.mu.Lock()
	granted := b.queue.Len() == 0 && b.fits(r, b.size/2)
	if granted {
		b.grant(r)
	}
	b.mu.Unlock()
	if !granted {
		return nil
	}
	return r.forResponse()
}

// MayBeOversized reports whether a response of that size may have to exceed the budget, and so may be refused.
func (b *Budget) MayBeOversized(ctx context.Context, bytes int64) bool {
	if b.callers.InProcess(ctx) {
		bytes *= InProcessCopies
	}
	return bytes > b.Size()/2
}

func isWatch(ctx context.Context) bool {
	method, _ := grpc.Method(ctx)
	return method == pb.Watch_Watch_FullMethodName
}

// HoldsResponses reports whether a large response, other than the events of a watch, has not been sent completely.
func (b *Budget) HoldsResponses() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for r := range b.granted {
		if !r.watch {
			return true
		}
	}
	return false
}

// forResponse wraps r, and arranges its release when the client's connection ends: gRPC then drops what it has not sent.
func (r *Reservation) forResponse() *ResponseReservation {
	response := &ResponseReservation{inner: r, stopWatching: func() bool { return true }}
	if r.reader != nil {
		response.stopWatching = context.AfterFunc(r.reader.Context(), r.Release)
	}
	runtime.AddCleanup(response, func(stopWatching func() bool) {
		stopWatching() // or the connection would refer to r for as long as it lasts
		r.Release()
	}, response.stopWatching)
	return response
}

// Release returns what is left of the reservation to its budget.
func (r *ResponseReservation) Release() {
	r.stopWatching()
	r.inner.Release()
	if r.caller != nil {
		r.caller.Release()
	}
}

// ShrinkTo returns all but that many bytes to the budget.
func (r *ResponseReservation) ShrinkTo(bytes int64) {
	b := r.inner.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.shrink(r.inner, r.inner.bytes-bytes)
	b.dispatch()
}

// Buffer makes data a part of the response. Freeing the buffer shrinks the reservation.
func (r *ResponseReservation) Buffer(data *[]byte) mem.Buffer {
	b := r.inner.budget
	b.mu.Lock()
	r.inner.buffers++
	b.mu.Unlock()
	return mem.NewBuffer(data, r)
}

// Get implements [mem.BufferPool].
func (r *ResponseReservation) Get(length int) *[]byte { return buffers.Pool.Get(length) }

// Put implements [mem.BufferPool]. gRPC calls it when it has sent or discarded a buffer.
func (r *ResponseReservation) Put(data *[]byte) {
	size := int64(cap(*data))
	buffers.Pool.Put(data)
	b := r.inner.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.inner.buffers--; r.inner.buffers > 0 {
		b.shrink(r.inner, size)
	} else {
		b.remove(r.inner)
		r.stopWatching()
	}
	b.dispatch()
}
