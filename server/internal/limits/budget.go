package limits

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/server/internal/admission"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/port"
)

const (
	// SmallBytes is the size up to which a request or a response needs no reservation.
	SmallBytes = 64 << 10
	// InProcessCopies is how many times its size a message takes in memory if it passes through the in-process connection. Most such
	// messages are also held as JSON.
	InProcessCopies = 4
	// RequestCopies is how many copies of a request are in memory while it is served: the message, and the proposal.
	RequestCopies = 2
)

// The default size of each limit is the process's memory divided by one of these. Uncollected garbage comes on top.
const (
	responseShare  = 4
	requestShare   = 8
	goroutineShare = 4
	deleteShare    = 16
)

const (
	// maxWaiting bounds the calls that wait for one budget. A member with little memory allows fewer.
	maxWaiting = 1 << 16
	// One client may exceed a budget by the budget's size divided by clientOverdraftShare, and all clients together by its size divided
	// by overdraftShare.
	clientOverdraftShare = 32
	overdraftShare       = 8
)

// Budget is a weighted semaphore for the memory of large requests or of large responses. It keeps clients that read slowly, or that all
// ask for the whole store at once, from exhausting the process's memory.
//
// A reservation that does not fit waits in a fair queue until its context ends. If the queue overflows, the heaviest client's newest
// reservation is refused. A client that stops reading can lose its connection (stalls.go). Two kinds of reservation may exceed the budget:
//
//   - One oversized reservation, of more than half the budget, at a time, if the process has that much memory available. So a store can
//     be read in one request for as long as it fits into memory.
//   - A small overdraft for each client, so that large lists cannot lock out smaller responses, not even on the same connection.
type Budget struct {
	// QueueLimit returns how many calls may wait, and how much memory they may hold meanwhile. Only tests change it.
	QueueLimit func() (calls int, bytes int64)
	// Available returns the memory that the process can still allocate, as [resources.AvailableFor] does. Only tests change it.
	Available func(need int64) int64

	name     string       // in metric names and error messages
	guard    guards.Guard // of its refusals
	code     codes.Code   // of a refusal because the queue is full
	fixed    atomic.Int64 // the size, unless it is 0
	share    int64        // divisor of the process's memory, which gives the size otherwise
	callers  *Callers
	refusals prometheus.Counter

	mu        sync.Mutex
	size      int64 // as of the last reservation
	granted   map[*Reservation]struct{}
	used      int64                   // by all granted reservations except the oversized one
	oversized *Reservation            // nil unless a reservation exceeds the budget
	ceiling   int64                   // what the oversized reservation and all others may take together
	draining  bool                    // the oversized reservation waits until the others fit below the ceiling
	overdrawn map[*port.Visitor]int64 // by owner
	queue     admission.Queue[*Reservation]
	queued    int64     // bytes that the queue waits for
	held      int64     // bytes that the calls in the queue hold already
	checked   time.Time // when a waiting call last looked for stalled clients
}

// NewResponseBudget returns the budget for large responses. A size of 0 means a quarter of the process's memory. Its refusals have the
// code Unavailable, after which etcd's clients back off and retry a read.
func NewResponseBudget(size int64, callers *Callers, r prometheus.Registerer) *Budget {
	b := newBudget("answers", size, responseShare, callers, r)
	b.guard, b.code = guards.ResponseMemory, codes.Unavailable
	return b
}

// NewRequestBudget returns the budget for large requests. A size of 0 means an eighth of the process's memory. All in-process calls
// count as one client in its queue.
func NewRequestBudget(size int64, r prometheus.Registerer) *Budget {
	return newBudget("requests", size, requestShare, new(Callers), r)
}

// Nested returns a budget of half the size for calls that may hold a reservation of b already. If they waited for b itself, they could
// deadlock. Its refusals count as refusals of b. Its queue never overflows: the concurrency limit bounds the calls that wait, and b their
// large requests.
func (b *Budget) Nested() *Budget {
	nested := newBudget(b.name, (b.fixed.Load()+1)/2, 2*b.share, b.callers, prometheus.NewRegistry())
	nested.refusals, nested.Available = b.refusals, func(need int64) int64 { return b.Available(need) }
	nested.QueueLimit = func() (calls int, bytes int64) { return math.MaxInt, math.MaxInt64 }
	return nested
}

func newBudget(name string, size, share int64, callers *Callers, r prometheus.Registerer) *Budget {
	b := &Budget{
		QueueLimit: queueLimit, Available: resources.AvailableFor,
		name: name, guard: guards.RequestMemory, code: codes.ResourceExhausted, share: share, callers: callers,
		granted: map[*Reservation]struct{}{}, overdrawn: map[*port.Visitor]int64{},
	}
	b.fixed.Store(size)
	b.size = b.Size()
	b.refusals = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "quorumkv_" + name + "_refused_total", Help: "Total number of large " + name + " that were rejected for lack of memory, or " +
			"whose clients gave up while they waited for it.",
	})
	r.MustRegister(b.refusals,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "quorumkv_" + name + "_bytes", Help: "Memory in bytes reserved by large " + name + ".",
		}, func() float64 { return float64(b.Reserved()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "quorumkv_" + name + "_limit_bytes", Help: "Memory budget in bytes for large " + name + ".",
		}, func() float64 { return float64(b.Size()) }),
	)
	return b
}

// queueLimit lets the calls in one queue take a quarter of the goroutines. They may hold as much memory as is still available, but at
// least a sixteenth and at most a quarter of the process's limit.
func queueLimit() (calls int, bytes int64) {
	limit := resources.Limit()
	return min(goroutinesFor(limit)/4, maxWaiting), min(max(resources.Available(), limit/16), limit/4)
}

// Size returns the size of the budget in bytes. It follows the process's memory limit.
func (b *Budget) Size() int64 {
	if fixed := b.fixed.Load(); fixed != 0 {
		return fixed
	}
	return resources.Memory() / b.share
}

// resize changes the size, which takes effect at the next reservation or release. next gets the current size and the bytes in use.
func (b *Budget) resize(next func(size, used int64) int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = next(b.size, b.used)
	b.fixed.Store(b.size)
}

// Reserved returns the bytes of all granted reservations, including those that exceed the budget.
func (b *Budget) Reserved() (bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for r := range b.granted {
		bytes += r.bytes
	}
	return bytes
}

// Queued returns the bytes of all reservations that wait.
func (b *Budget) Queued() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.queued
}

// ErrWouldWait means that a reservation cannot be granted at once.
var ErrWouldWait = errors.New("the memory budget is in use")

// Reserve waits for a reservation, which the caller releases. It fails with ctx's error, with a gRPC status if the queue overflows, or
// with a [*TooLargeError] if waiting would not help.
func (b *Budget) Reserve(ctx context.Context, bytes int64) (*Reservation, error) {
	return b.reserve(ctx, &Reservation{budget: b, bytes: bytes})
}

// ReserveReceived is Reserve for a request that has been read already, and so takes memory while it waits.
func (b *Budget) ReserveReceived(ctx context.Context, bytes int64) (*Reservation, error) {
	return b.ReserveEncoded(ctx, bytes, 0)
}

// ReserveEncoded is ReserveReceived for a request that takes extra bytes once it is decoded.
func (b *Budget) ReserveEncoded(ctx context.Context, bytes, extra int64) (*Reservation, error) {
	return b.reserve(ctx, &Reservation{budget: b, bytes: RequestCopies*bytes + extra, holds: bytes})
}

func (b *Budget) reserve(ctx context.Context, r *Reservation) (*Reservation, error) {
	if err := b.acquire(ctx, r, true); err != nil {
		return nil, err
	}
	return r, nil
}

// acquire queues r and returns once r is granted. After an error r is neither queued nor granted.
func (b *Budget) acquire(ctx context.Context, r *Reservation, wait bool) error {
	if r.bytes > resources.HeapLimit() {
		return b.tooLarge(r.bytes, b.Available(r.bytes))
	}
	r.owner, r.ready = b.callers.Connection(ctx), make(chan error, 1)
	size := b.Size()
	b.mu.Lock()
	b.size = size
	r.entry = b.queue.Add(r.owner, r.bytes, r)
	b.queued, b.held = b.queued+r.bytes, b.held+r.holds
	if b.mayOverdraw(r) {
		b.grantQueued(r)
	}
	b.dispatch()
	if r.entry != nil && wait {
		b.shed()
	}
	b.mu.Unlock()
	err := b.await(ctx, r, wait)
	if err == nil && r.oversized {
		err = b.awaitCeiling(ctx, r, wait)
	}
	if err != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.remove(r)
		b.dequeue(r, r.bytes)
		b.dispatch() // r may have blocked smaller reservations that fit
	}
	return err
}

// await waits for the decision on r. Meanwhile it closes the connections of stalled clients, which releases their reservations.
func (b *Budget) await(ctx context.Context, r *Reservation, wait bool) error {
	select {
	case err := <-r.ready:
		return err
	default:
	}
	if !wait {
		return ErrWouldWait
	}
	for {
		b.disconnectStalled()
		select {
		case err := <-r.ready:
			return err
		case <-ctx.Done():
			b.refusals.Inc()
			return ctx.Err()
		case <-time.After(stallCheckInterval):
		}
	}
}

// awaitCeiling waits until the process has the memory for the oversized reservation r, and keeps later reservations from taking it.
func (b *Budget) awaitCeiling(ctx context.Context, r *Reservation, wait bool) error {
	for {
		available := b.Available(b.Reserved())
		b.mu.Lock()
		used := b.used
		never, now := r.bytes > available+used, r.bytes+used <= available // the others may be part of the live heap already
		if !never {
			b.ceiling, b.draining = available, !now
		}
		b.mu.Unlock()
		switch {
		case never:
			return b.tooLarge(r.bytes, available)
		case now:
			return nil
		}
		if err := b.await(ctx, r, wait); err != nil {
			return err
		}
	}
}

// Refusal returns the error for a call that cannot wait for that many bytes.
func (b *Budget) Refusal(bytes int64) error {
	return b.guard.Reject(status.Errorf(b.code, "%s: the memory budget for large %s is in use by other clients, "+
		"too many are waiting for it, and this one needs %d MiB; send or request less data at a time, retry later, or use another member",
		rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooManyRequests), b.name, max(bytes>>20, 1)))
}

func (b *Budget) tooLarge(need, available int64) error {
	b.refusals.Inc()
	return b.guard.Reject(&TooLargeError{Need: need, Available: available})
}

// TooLargeError refuses a request that needs more bytes of memory than the member has available.
type TooLargeError struct{ Need, Available int64 }

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("etcdserver: request needs %d MiB of memory, and this member has %d MiB available: "+
		"ask for fewer keys at a time, or give the member more memory", e.Need>>20, e.Available>>20)
}

// GRPCStatus gives the error the code ResourceExhausted.
func (e *TooLargeError) GRPCStatus() *status.Status {
	return status.New(codes.ResourceExhausted, e.Error())
}

// All methods below require b.mu.

// dispatch grants reservations in queue order, up to the first one that has to wait for the budget. It runs after every change that may
// free memory.
func (b *Budget) dispatch() {
	if b.draining && (b.used == 0 || b.used+b.oversized.bytes <= b.ceiling) {
		b.draining = false
		b.oversized.ready <- nil
	}
	for i := 0; i < b.queue.Len(); {
		r := b.queue.At(i).Value
		switch {
		case b.fits(r, b.size) || b.mayOverdraw(r):
		case r.bytes <= b.size/2:
			return
		case b.oversized != nil:
			i++ // r waits for the other oversized reservation, and not for the budget
			continue
		default:
			b.oversized, b.ceiling, r.oversized = r, math.MaxInt64, true
		}
		b.grantQueued(r)
	}
}

// shed refuses reservations from the end of the queue until the queue is within its limits. The first one may always wait.
func (b *Budget) shed() {
	calls, bytes := b.QueueLimit()
	for i := b.queue.Len() - 1; i > 0 && (b.queue.Len() > calls || b.held > bytes); i-- {
		if r := b.queue.At(i).Value; r.holds > 0 || b.queue.Len() > calls {
			b.dequeue(r, r.bytes)
			b.refusals.Inc()
			r.ready <- b.Refusal(r.bytes)
		}
	}
}

// fits reports whether r fits below a limit, and into what the oversized reservation has left of the process's memory.
func (b *Budget) fits(r *Reservation, limit int64) bool {
	if b.oversized != nil {
		limit = min(limit, b.ceiling-b.oversized.bytes)
	}
	return b.used+r.bytes <= limit
}

func (b *Budget) mayOverdraw(r *Reservation) bool {
	return b.overdrawn[r.owner]+r.bytes <= b.size/clientOverdraftShare && b.fits(r, b.size+b.size/overdraftShare)
}

// dequeue refunds the unserved bytes to the client in the fair queue. It does nothing if r is not queued.
func (b *Budget) dequeue(r *Reservation, unserved int64) {
	if r.entry != nil {
		b.queued, b.held = b.queued-r.bytes, b.held-r.holds
		b.queue.Withdraw(r.entry, unserved)
		r.entry = nil
	}
}

func (b *Budget) grantQueued(r *Reservation) {
	b.queue.Served(r.bytes)
	b.dequeue(r, 0)
	b.grant(r)
	r.ready <- nil
}

func (b *Budget) grant(r *Reservation) {
	b.granted[r] = struct{}{}
	if b.oversized == r {
		return
	}
	if b.used += r.bytes; b.used > b.size {
		r.overdraft = r.bytes
		b.overdrawn[r.owner] += r.overdraft
	}
}

// remove ends r. It does nothing if r is not granted.
func (b *Budget) remove(r *Reservation) {
	if _, granted := b.granted[r]; !granted {
		return
	}
	b.shrink(r, r.bytes)
	delete(b.granted, r)
	if b.overdrawn[r.owner] -= r.overdraft; b.overdrawn[r.owner] == 0 {
		delete(b.overdrawn, r.owner)
	}
	if b.oversized == r {
		b.oversized, b.draining = nil, false
	}
}

func (b *Budget) shrink(r *Reservation, by int64) {
	by = min(by, r.bytes)
	r.bytes -= by
	if b.oversized != r {
		b.used -= by
	}
}
