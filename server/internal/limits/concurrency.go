package limits

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/port"
)

// Class decides when a call is refused under load.
type Class int

const (
	// Ordinary calls, such as reads and writes, end soon.
	Ordinary Class = iota
	// LongLived calls, such as watches and waits for a lock, stay open for as long as the client likes. They are refused first.
	LongLived
	// Operator calls are about the member itself, and come from operators, probes and scrapers. They are never refused.
	Operator
	// KeepAlive streams renew leases. Many clients open one for each renewal, so a connection's first few are refused last. Its other
	// streams may have leaked, and are refused before ordinary calls.
	KeepAlive
)

const (
	// goroutineBytes is about the memory of a goroutine that serves a client, with everything that it refers to.
	goroutineBytes = 8 << 10
	// sampleEvery is the number of calls between two counts of the goroutines, while the load is normal.
	sampleEvery = 64
	// fewKeepAlives is how many keep-alive streams of one connection take precedence over ordinary calls.
	fewKeepAlives = 8
)

// Levels of load.
const (
	loadNormal   = iota
	loadHigh     // long-lived calls are refused
	loadHigher   // so are keep-alive streams beyond fewKeepAlives
	loadCritical // so are ordinary calls
	loadExtreme  // so are all keep-alive streams
)

// ConcurrencyLimit sheds load when clients have too many calls open. It counts the goroutines of the process instead of the calls: a
// call takes one to ten goroutines with their stacks, even if its request never arrives completely.
//
// Goroutines may always take a quarter of the process's memory. Long-lived calls may take as much again while the other budgets could
// still be used in full. Ordinary calls are refused when the goroutines exceed that threshold by a quarter of the guaranteed number.
type ConcurrencyLimit struct {
	// Guaranteed returns the number of goroutines that is always allowed, and SpareMemory whether there may be more. Only tests change them.
	Guaranteed  func() int
	SpareMemory func() bool
	// Goroutines is runtime.NumGoroutine. Only tests change it.
	Goroutines func() int

	classOf   func(call string) Class
	calls     atomic.Uint32
	load      atomic.Int32
	tolerated atomic.Int64 // goroutines that were admitted with spare memory, and are still there
	refused   prometheus.Counter

	mu         sync.Mutex
	keepAlives map[*port.Visitor]int // open streams that were admitted above loadNormal
}

func goroutinesFor(memory int64) int { return int(memory / goroutineShare / goroutineBytes) }

// NewConcurrencyLimit returns a limit that follows the process's memory. classOf gets the full name of a gRPC method, or an HTTP path.
func NewConcurrencyLimit(classOf func(call string) Class, r prometheus.Registerer) *ConcurrencyLimit {
	c := &ConcurrencyLimit{
		classOf:    classOf,
		keepAlives: map[*port.Visitor]int{},
		Goroutines: runtime.NumGoroutine,
		Guaranteed: func() int { return goroutinesFor(resources.Limit()) },
		SpareMemory: func() bool {
			limit := resources.Limit()
			return resources.Available() > limit/responseShare+limit/requestShare
		},
	}
	c.refused = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "quorumkv_calls_refused_total", Help: "Total number of requests rejected by the concurrency limit.",
	})
	r.MustRegister(c.refused, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "quorumkv_goroutines_limit", Help: "Number of goroutines (go_goroutines) at which long-lived client requests are rejected.",
	}, func() float64 { return float64(c.threshold()) }))
	return c
}

// Tap is Admit as a [tap.ServerInHandle], which gRPC runs before it starts a goroutine for the call.
func (c *ConcurrencyLimit) Tap(ctx context.Context, info *tap.Info) (context.Context, error) {
	return ctx, c.Admit(ctx, info.FullMethodName)
}

// Admit returns a gRPC status error if a call, named by its method or its HTTP path, must be refused. It never blocks. ctx ends
// with the call.
func (c *ConcurrencyLimit) Admit(ctx context.Context, call string) error {
	if c.calls.Add(1)%sampleEvery == 0 || c.load.Load() != loadNormal {
		c.sample()
	}
	load := c.load.Load()
	if load == loadNormal {
		return nil
	}
	class := c.classOf(call)
	if c.admits(ctx, class, load) {
		return nil
	}
	c.refused.Inc()
	err := c.refusal(class)
	port.VisitorOf(ctx).Report(guards.Event{Guard: guards.Concurrency, Reason: status.Convert(err).Message(), Method: call})
	return err
}

// admits decides on a call while the load is above normal.
func (c *ConcurrencyLimit) admits(ctx context.Context, class Class, load int32) bool {
	switch class {
	case LongLived:
		return false
	case Ordinary:
		return load < loadCritical
	case KeepAlive:
		return load < loadExtreme && c.admitKeepAlive(ctx, load)
	}
	return true
}

// admitKeepAlive counts a stream until ctx ends, unless its connection has too many for that load.
func (c *ConcurrencyLimit) admitKeepAlive(ctx context.Context, load int32) bool {
	conn := port.VisitorOf(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if load >= loadHigher && c.keepAlives[conn] >= fewKeepAlives {
		return false
	}
	c.keepAlives[conn]++
	context.AfterFunc(ctx, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.keepAlives[conn]--; c.keepAlives[conn] == 0 {
			delete(c.keepAlives, conn)
		}
	})
	return true
}

func (c *ConcurrencyLimit) sample() {
	n, guaranteed := c.Goroutines(), c.Guaranteed()
	limit := max(guaranteed, min(n, int(c.tolerated.Load()), 2*guaranteed))
	if n > limit && c.SpareMemory() {
		limit = min(n, 2*guaranteed)
	}
	c.tolerated.Store(int64(limit))
	switch {
	case n > limit+guaranteed/2:
		c.load.Store(loadExtreme)
	case n > limit+guaranteed/4:
		c.load.Store(loadCritical)
	case n > limit+guaranteed/8:
		c.load.Store(loadHigher)
	case n > limit:
		c.load.Store(loadHigh)
	default:
		c.load.Store(loadNormal)
	}
}

// threshold is the number of goroutines beyond which long-lived calls are refused at present.
func (c *ConcurrencyLimit) threshold() int {
	if c.SpareMemory() {
		return 2 * c.Guaranteed()
	}
	return max(c.Guaranteed(), int(c.tolerated.Load()))
}

// refusal gives streams the code Unavailable, after which etcd's client tries another member and keeps its watches and leases.
func (c *ConcurrencyLimit) refusal(class Class) error {
	code := codes.ResourceExhausted
	if class != Ordinary {
		code = codes.Unavailable
	}
	return status.Error(code, fmt.Sprintf("too many concurrent requests: this process has memory for %d goroutines; try another member, "+
		"or cancel watches and lock requests that are not needed", c.threshold()))
}
