package limits

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/server/internal/admission"
	"github.com/quorumkv/quorumkv/server/port"
)

const (
	// SmallBytes is the size up to which a request or a response needs no reservation.
	SmallBytes = 64 << 10
	// InProcessCopies is how many times its size a message takes in memory if it passes through the in-process connection. Most such
	// messages are also held as JSON.
	InProcessCopies = 4
)

// The default size of each limit is the process's memory divided by one of these. Uncollected garbage comes on top.
const (
	responseShare  = 4
	requestShare   = 8
	goroutineShare = 4
	deleteShare    = 16
)

const (
	defaultTimeout = 5 * time.Second
	// stallTimeout is how long a client may read nothing of a large response while others wait for memory.
	stallTimeout = 30 * time.Second
	// One client may exceed a budget by the budget's size divided by clientOverdraftShare, and all clients together by its size divided
	// by overdraftShare.
	clientOverdraftShare = 32
	overdraftShare       = 8
)

// Budget is a weighted semaphore for the memory of large requests or of large responses. It keeps clients that read slowly, or that all
// ask for the whole store at once, from exhausting the process's memory.
//
// A reservation that does not fit waits in a fair queue and is refused after a timeout, so the heaviest clients are refused first. A
// client that reads nothing while others wait loses its connection. Two kinds of reservation may exceed the budget:
//
//   - One oversized reservation, of more than half the budget, at a time, if the process has that much memory available. So a store can
//     be read in one request for as long as it fits into memory.
//   - A small overdraft for each client, so that large lists cannot lock out smaller responses, not even on the same connection.
type Budget struct {
	// Timeout bounds the wait for a reservation. A call with a deadline waits for at most half of its remaining time, so that its client
	// still receives the reason for a refusal. Only tests change it.
	Timeout time.Duration
	// Available returns the memory that the process can still allocate, as [resources.AvailableFor] does. Only tests change it.
	Available func(need int64) int64

	name     string // in metric names and error messages
	size     int64
	callers  *Callers
	refusals prometheus.Counter

	mu        sync.Mutex
	granted   map[*Reservation]struct{}
	used      int64                   // by all granted reservations except the oversized one
	oversized *Reservation            // nil unless a reservation exceeds the budget
	ceiling   int64                   // what the oversized reservation and all others may take together
	overdrawn map[*port.Visitor]int64 // by owner
	queue     admission.Queue[*Reservation]
	queued    int64 // bytes that the queue waits for
}

// NewResponseBudget returns the budget for large responses. A size of 0 means a quarter of the process's memory.
func NewResponseBudget(size int64, callers *Callers, r prometheus.Registerer) *Budget {
	return newBudget("answers", cmp.Or(size, resources.Memory()/responseShare), callers, r)
}

// NewRequestBudget returns the budget for large requests. A size of 0 means an eighth of the process's memory. All in-process calls
// count as one client in its queue.
func NewRequestBudget(size int64, r prometheus.Registerer) *Budget {
	return newBudget("requests", cmp.Or(size, resources.Memory()/requestShare), new(Callers), r)
}

func newBudget(name string, size int64, callers *Callers, r prometheus.Registerer) *Budget {
	b := &Budget{
		Timeout: defaultTimeout, Available: resources.AvailableFor, name: name, size: size, callers: callers,
		granted: map[*Reservation]struct{}{}, overdrawn: map[*port.Visitor]int64{},
	}
	b.refusals = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "quorumkv_" + name + "_refused_total", Help: "Total number of large " + name + " rejected because the memory " +
			"budget was exhausted.",
	})
	r.MustRegister(b.refusals,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "quorumkv_" + name + "_bytes", Help: "Memory in bytes reserved by large " + name + ".",
		}, func() float64 { return float64(b.Reserved()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "quorumkv_" + name + "_limit_bytes", Help: "Memory budget in bytes for large " + name + ".",
		}, func() float64 { return float64(size) }),
	)
	return b
}

// Size returns the size of the budget in bytes.
func (b *Budget) Size() int64 { return b.size }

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

// Reserve waits for a reservation, which the caller releases. It fails with ctx's error, with the code ResourceExhausted after the
// timeout, or with a [*TooLargeError] if waiting would not help.
func (b *Budget) Reserve(ctx context.Context, bytes int64) (*Reservation, error) {
	r := &Reservation{budget: b, bytes: bytes}
	if err := b.acquire(ctx, r); err != nil {
		return nil, err
	}
	return r, nil
}

// ReserveReceived reserves memory for that many copies of a request that has been read already. Such a request takes memory while it
// waits, so it is refused at once if the queue is longer than the budget.
func (b *Budget) ReserveReceived(ctx context.Context, bytes, copies int64) (*Reservation, error) {
	if b.Queued() > b.size {
		return nil, b.refuse(bytes)
	}
	return b.Reserve(ctx, copies*bytes)
}

// acquire queues r and returns once r is granted. After an error r is neither queued nor granted.
func (b *Budget) acquire(ctx context.Context, r *Reservation) error {
	if r.bytes > resources.HeapLimit() {
		return b.tooLarge(r.bytes, b.Available(r.bytes))
	}
	r.owner, r.ready = b.callers.Connection(ctx), make(chan struct{})
	b.mu.Lock()
	entry := b.queue.Add(r.owner, r.bytes, r)
	b.queued += r.bytes
	if b.mayOverdraw(r) {
		b.grantQueued(entry)
	}
	b.dispatch()
	b.mu.Unlock()
	err := b.await(ctx, r)
	if err == nil && r.oversized {
		err = b.setCeiling(r)
	}
	if err != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		if _, granted := b.granted[r]; granted {
			b.remove(r)
		} else {
			b.dequeue(entry)
		}
		b.dispatch() // r may have blocked smaller reservations that fit
	}
	return err
}

// await waits until r is granted. Before it blocks, it closes the connections of stalled clients, which releases their reservations.
func (b *Budget) await(ctx context.Context, r *Reservation) error {
	select {
	case <-r.ready:
		return nil
	default:
	}
	admission.SuspendRead(ctx)
	timeout := b.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for _, conn := range b.stalledClients() {
		_ = conn.Close()
	}
	select {
	case <-r.ready:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return b.refuse(r.bytes)
	}
}

// stalledClients returns the clients that hold a reservation and have read nothing for stallTimeout. Progress is sampled only here, so
// a client is never disconnected unless another call waits.
func (b *Budget) stalledClients() (stalled []*port.Visitor) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	for r := range b.granted {
		if r.reader == nil {
			continue
		}
		if written := r.reader.Written(); r.lastProgress.IsZero() || written != r.written {
			r.written, r.lastProgress = written, now
		} else if now.Sub(r.lastProgress) > stallTimeout {
			stalled = append(stalled, r.reader)
		}
	}
	return stalled
}

// setCeiling checks that the process has the memory for the oversized reservation r, and keeps later reservations from taking it.
func (b *Budget) setCeiling(r *Reservation) error {
	available := b.Available(b.Reserved())
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case r.bytes > available+b.used: // the other reservations may be part of the live heap already
		return b.tooLarge(r.bytes, available)
	case r.bytes+b.used > available:
		return b.refuse(r.bytes)
	}
	b.ceiling = available
	return nil
}

// refuse counts a refusal that a retry may overcome, and returns its error.
func (b *Budget) refuse(bytes int64) error {
	b.refusals.Inc()
	return status.Error(codes.ResourceExhausted, fmt.Sprintf("%s: the memory budget for large %s is in use by other clients, "+
		"and this one needs %d MiB; send or request less data at a time, retry later, or use another member",
		rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooManyRequests), b.name, max(bytes>>20, 1)))
}

func (b *Budget) tooLarge(need, available int64) error {
	b.refusals.Inc()
	return &TooLargeError{Need: need, Available: available}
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
	for i := 0; i < b.queue.Len(); {
		entry := b.queue.At(i)
		switch r := entry.Value; {
		case b.fits(r, b.size) || b.mayOverdraw(r):
		case r.bytes <= b.size/2:
			return
		case b.oversized != nil:
			i++ // r waits for the other oversized reservation, and not for the budget
			continue
		default:
			b.oversized, b.ceiling, r.oversized = r, math.MaxInt64, true
		}
		b.grantQueued(entry)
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

func (b *Budget) dequeue(entry *admission.Entry[*Reservation]) {
	b.queued -= entry.Value.bytes
	b.queue.Remove(entry)
}

func (b *Budget) grantQueued(entry *admission.Entry[*Reservation]) {
	r := entry.Value
	b.queue.Served(r.bytes)
	b.dequeue(entry)
	b.grant(r)
	close(r.ready)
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
		b.oversized = nil
	}
}

func (b *Budget) shrink(r *Reservation, by int64) {
	by = min(by, r.bytes)
	r.bytes -= by
	if b.oversized != r {
		b.used -= by
	}
}
