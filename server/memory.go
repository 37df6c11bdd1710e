package server

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/internal/wire/buffers"
	"github.com/quorumkv/quorumkv/server/internal/admission"
	"github.com/quorumkv/quorumkv/server/port"
)

// memory is the budget that large responses share, so that clients that read slowly, or all ask for the whole store at once, cannot
// exhaust the process's memory. A response reserves its whole size before it is built, so nothing waits for more while holding some. The
// reservation shrinks as the client reads. Large requests have a budget of their own.
//
// A response that does not fit waits in a fair queue and is refused after a timeout, so the heaviest clients are refused first. A client
// that reads nothing while others wait loses its connection. Two kinds of response may exceed the budget:
//
//   - One response of more than half the budget at a time, if the process has that much memory available. So a store can be read in one
//     request for as long as it fits.
//   - A modest overdraft for each client, so that large lists cannot lock out smaller responses, not even those on the same connection.
type memory struct {
	what     string // answers or requests
	room     int64
	patience time.Duration
	// available is resources.AvailableFor.
	available func(need int64) int64

	mu        sync.Mutex
	taken     int64    // by the responses that share the budget
	single    *holding // the oversized response
	ceiling   int64    // what single and all others may take together
	holdings  map[*holding]struct{}
	overdrawn map[*port.Visitor]int64 // by owner
	queue     admission.Queue[*holding]
	queued    int64 // bytes that the queue waits for

	refusals prometheus.Counter
	callers  callers
}

// What clients get of the memory that this process may use, as its divisors. Garbage that is not collected yet comes on top.
const (
	answerShare    = 4
	requestShare   = 8
	goroutineShare = 4
)

const (
	// freeBytes is the size up to which answers and requests need not ask.
	freeBytes = 64 << 10
	// roomPatience is how long one waits for room. One with a deadline waits for half of what is left, and its client
	// still hears why.
	roomPatience = 5 * time.Second
	// standstill is how long a client may read nothing of a large answer while others wait for its room.
	standstill = 30 * time.Second
	// insideCopies is how much more an answer takes that goes to the member itself: most become JSON.
	insideCopies = 4
	// One client may exceed the budget by the first of these divisors of it, and all clients together by the second.
	clientOverdraftShare = 32
	overdraftShare       = 8
)

func newMemory(what string, room int64, r prometheus.Registerer) *memory {
	m := &memory{
		what: what, room: room, patience: roomPatience, available: resources.AvailableFor,
		holdings: map[*holding]struct{}{}, overdrawn: map[*port.Visitor]int64{},
	}
	m.refusals = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "quorumkv_" + what + "_refused_total", Help: "Large " + what + " for which there was no memory.",
	})
	r.MustRegister(m.refusals,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "quorumkv_" + what + "_bytes", Help: "Memory that large " + what + " hold.",
		}, func() float64 { return float64(m.held()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "quorumkv_" + what + "_limit_bytes", Help: "Memory that large " + what + " may hold.",
		}, func() float64 { return float64(room) }),
	)
	return m
}

// held returns what is taken, also beside the room.
func (m *memory) held() (bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for p := range m.holdings {
		bytes += p.bytes
	}
	return bytes
}

// portion is the room of one answer. It is the pool that the answer's buffers go back to, so it lives as long as they do: gRPC may
// drop some without a word, and the collector then finds it.
type portion struct {
	*holding
	forget func() (stopped bool) // the end of the connection
	// caller is the reservation for a call that the member makes to itself. It outlasts the buffers, but not close.
	caller *holding
}

// holding is what memory knows of a portion.
type holding struct {
	memory *memory
	client *port.Visitor // who has to read it; nil for the member itself, and for a request
	owner  *port.Visitor // the connection that it is charged to; nil for the member itself

	// Guarded by memory.mu.
	bytes     int64
	overdraft int64 // what it adds to memory.overdrawn
	oversized bool  // it was admitted beside the budget
	buffers   int   // that are not back
	entered   chan struct{}
	written   uint64    // what the client had been sent when it was last looked at
	standing  time.Time // since when that has not changed
}

var _ mem.BufferPool = (*portion)(nil)

// ask reserves memory for a large response to the caller of ctx. The error is a *tooLargeError if waiting would not help.
func (m *memory) ask(ctx context.Context, bytes int64) (*portion, error) {
	p := &holding{memory: m, client: port.VisitorOf(ctx), bytes: bytes}
	caller := m.callers.of(ctx)
	if caller != nil {
		p.client, p.bytes = port.VisitorOf(caller), insideCopies*bytes
	}
	if err := m.queueUp(ctx, p); err != nil {
		return nil, err
	}
	if caller == nil {
		return p.lend(), nil
	}
	context.AfterFunc(caller, p.release)
	inside := (&holding{memory: m}).lend() // what is sent inside is the smallest part
	inside.caller = p
	return inside, nil
}

// tryAsk is ask for a response that can do with less memory. It returns nil at once unless the budget is at most half used.
func (m *memory) tryAsk(ctx context.Context, bytes int64) *portion {
	p := &holding{memory: m, client: port.VisitorOf(ctx), owner: port.VisitorOf(ctx), bytes: bytes}
	m.mu.Lock()
	granted := m.queue.Len() == 0 && m.fits(p, m.room/2)
	if granted {
		m.grant(p)
	}
	m.mu.Unlock()
	if !granted {
		return nil
	}
	return p.lend()
}

// queueUp returns once p has its reservation.
func (m *memory) queueUp(ctx context.Context, p *holding) error {
	if p.bytes > resources.HeapLimit() {
		return m.tooLarge(p.bytes, m.available(p.bytes))
	}
	p.owner, p.entered = m.callers.connection(ctx), make(chan struct{})
	m.mu.Lock()
	place := m.queue.Add(p.owner, p.bytes, p)
	m.queued += p.bytes
	if m.mayOverdraw(p) {
		m.enter(place)
	}
	m.admit()
	m.mu.Unlock()
	err := m.await(ctx, p)
	if err == nil && p.oversized {
		err = m.setCeiling(p)
	}
	if err != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		if _, in := m.holdings[p]; in {
			m.remove(p)
		} else {
			m.dequeue(place)
		}
		m.admit() // it may have stood before others that fit
	}
	return err
}

// setCeiling checks that the process has the memory for the oversized response p, and keeps others from taking it.
func (m *memory) setCeiling(p *holding) error {
	need := m.held()
	available := m.available(need)
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case p.bytes > available+m.taken: // the others may be part of the live heap already
		return m.tooLarge(p.bytes, available)
	case p.bytes+m.taken > available:
		return m.refuse(p.bytes)
	}
	m.ceiling = available
	return nil
}

func (m *memory) tooLarge(need, available int64) error {
	m.refusals.Inc()
	return &tooLargeError{need: need, available: available}
}

// tooLargeError refuses a request that needs more memory than the member has.
type tooLargeError struct{ need, available int64 }

func (e *tooLargeError) Error() string {
	return fmt.Sprintf("etcdserver: request needs %d MiB of memory, and this member has %d MiB available: "+
		"ask for fewer keys at a time, or give the member more memory", e.need>>20, e.available>>20)
}

func (e *tooLargeError) GRPCStatus() *status.Status {
	return status.New(codes.ResourceExhausted, e.Error())
}

// lend returns the portion for p. Everything is given back when the client's connection ends, too: gRPC then forgets what it had
// still to send.
func (p *holding) lend() *portion {
	lent := &portion{holding: p, forget: func() bool { return true }}
	runtime.AddCleanup(lent, (*holding).release, p)
	if p.client != nil {
		lent.forget = context.AfterFunc(p.client.Context(), p.release)
	}
	return lent
}

func (m *memory) await(ctx context.Context, p *holding) error {
	select {
	case <-p.entered:
		return nil
	default:
	}
	admission.SuspendRead(ctx)
	patience := m.patience
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/2)
	}
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	for _, v := range m.idlers() {
		_ = v.Close() // which gives back what it holds
	}
	select {
	case <-p.entered:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-timeout.C:
		return m.refuse(p.bytes)
	}
}

// waiting returns how much room is waited for.
func (m *memory) waiting() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.queued
}

// refuse returns what a client hears for which there is no room.
func (m *memory) refuse(bytes int64) error {
	m.refusals.Inc()
	return status.Error(codes.ResourceExhausted, fmt.Sprintf("%s: other clients' large %s hold the memory budget, "+
		"and this one needs %d MiB; send or ask for less at a time, retry later, or use another member",
		rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooManyRequests), m.what, max(bytes>>20, 1)))
}

// idlers returns the clients that hold room and have read nothing for too long. It is asked only while somebody waits.
func (m *memory) idlers() (idle []*port.Visitor) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	for p := range m.holdings {
		if p.client == nil {
			continue
		}
		if written := p.client.Written(); p.standing.IsZero() || written != p.written {
			p.written, p.standing = written, now
		} else if now.Sub(p.standing) > standstill {
			idle = append(idle, p.client)
		}
	}
	return idle
}

// admit grants reservations in the order of the queue. The caller holds m.mu, as for all that follow.
func (m *memory) admit() {
	for i := 0; i < m.queue.Len(); {
		place := m.queue.At(i)
		switch p := place.Value; {
		case m.fits(p, m.room) || m.mayOverdraw(p):
		case p.bytes <= m.room/2:
			return
		case m.single != nil:
			i++ // it waits for the other oversized response, and not for the budget
			continue
		default:
			m.single, m.ceiling, p.oversized = p, math.MaxInt64, true
		}
		m.enter(place)
	}
}

// fits reports whether p fits into a budget, and into what the oversized response has left of the process's memory.
func (m *memory) fits(p *holding, budget int64) bool {
	if m.single != nil {
		budget = min(budget, m.ceiling-m.single.bytes)
	}
	return m.taken+p.bytes <= budget
}

func (m *memory) mayOverdraw(p *holding) bool {
	return m.overdrawn[p.owner]+p.bytes <= m.room/clientOverdraftShare && m.fits(p, m.room+m.room/overdraftShare)
}

func (m *memory) dequeue(place *admission.Entry[*holding]) {
	m.queued -= place.Value.bytes
	m.queue.Remove(place)
}

func (m *memory) enter(place *admission.Entry[*holding]) {
	p := place.Value
	m.queue.Served(p.bytes)
	m.dequeue(place)
	m.grant(p)
	close(p.entered)
}

func (m *memory) grant(p *holding) {
	m.holdings[p] = struct{}{}
	if m.single == p {
		return
	}
	if m.taken += p.bytes; m.taken > m.room {
		p.overdraft = p.bytes
		m.overdrawn[p.owner] += p.overdraft
	}
}

func (m *memory) remove(p *holding) {
	if _, in := m.holdings[p]; !in {
		return
	}
	m.shrink(p, p.bytes)
	delete(m.holdings, p)
	if m.overdrawn[p.owner] -= p.overdraft; m.overdrawn[p.owner] == 0 {
		delete(m.overdrawn, p.owner)
	}
	if m.single == p {
		m.single = nil
	}
}

func (m *memory) shrink(p *holding, by int64) {
	by = min(by, p.bytes)
	p.bytes -= by
	if m.single != p {
		m.taken -= by
	}
}

// close gives back all that is left.
func (p *portion) close() {
	p.forget()
	p.release()
	if p.caller != nil {
		p.caller.release()
	}
}

func (p *holding) release() {
	m := p.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	m.remove(p)
	m.admit()
}

// keep gives back all but so many bytes.
func (p *holding) keep(bytes int64) {
	m := p.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	m.shrink(p, p.bytes-bytes)
	m.admit()
}

// buffer makes b a part of the answer.
func (p *portion) buffer(b *[]byte) mem.Buffer {
	p.memory.mu.Lock()
	p.buffers++
	p.memory.mu.Unlock()
	return mem.NewBuffer(b, p)
}

func (p *portion) Get(length int) *[]byte { return buffers.Pool.Get(length) }

// Put is called when the client has been sent what is in b, or will not be.
func (p *portion) Put(b *[]byte) {
	size := int64(cap(*b))
	buffers.Pool.Put(b)
	m := p.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	if p.buffers--; p.buffers > 0 {
		m.shrink(p.holding, size)
	} else {
		m.remove(p.holding)
		p.forget()
	}
	m.admit()
}
