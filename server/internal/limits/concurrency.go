package limits

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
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
)

const (
	// goroutineBytes is about the memory of a goroutine that serves a client, with everything that it refers to.
	goroutineBytes = 8 << 10
	// sampleEvery is the number of calls between two counts of the goroutines, while the load is normal.
	sampleEvery = 64
)

// Levels of load.
const (
	loadNormal   = iota
	loadHigh     // long-lived calls are refused
	loadCritical // ordinary calls are refused too
)

// ConcurrencyLimit sheds load when clients have too many calls open. It counts the goroutines of the process instead of the calls: a
// call takes one to ten goroutines with their stacks, even if its request never arrives completely.
type ConcurrencyLimit struct {
	// MaxGoroutines is the threshold for long-lived calls. The threshold for ordinary calls is a quarter higher. Only tests change it.
	MaxGoroutines int

	classOf func(call string) Class
	calls   atomic.Uint32
	load    atomic.Int32
	refused prometheus.Counter
}

// NewConcurrencyLimit returns a limit under which goroutines take about a quarter of the process's memory. classOf gets the full name
// of a gRPC method, or an HTTP path.
func NewConcurrencyLimit(classOf func(call string) Class, r prometheus.Registerer) *ConcurrencyLimit {
	maxGoroutines := int(resources.Memory() / goroutineShare / goroutineBytes)
	c := &ConcurrencyLimit{MaxGoroutines: maxGoroutines, classOf: classOf}
	c.refused = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "quorumkv_calls_refused_total", Help: "Total number of requests rejected by the concurrency limit.",
	})
	r.MustRegister(c.refused, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "quorumkv_goroutines_limit", Help: "Number of goroutines (go_goroutines) at which long-lived client requests are rejected.",
	}, func() float64 { return float64(maxGoroutines) }))
	return c
}

// Tap is Admit as a [tap.ServerInHandle], which gRPC runs before it starts a goroutine for the call.
func (c *ConcurrencyLimit) Tap(ctx context.Context, info *tap.Info) (context.Context, error) {
	return ctx, c.Admit(info.FullMethodName)
}

// Admit returns a gRPC status error if a call, named by its method or its HTTP path, must be refused. It never blocks.
func (c *ConcurrencyLimit) Admit(call string) error {
	if c.calls.Add(1)%sampleEvery == 0 || c.load.Load() != loadNormal {
		c.sample()
	}
	load := c.load.Load()
	if load == loadNormal {
		return nil
	}
	class := c.classOf(call)
	if load == loadHigh && class != LongLived || class == Operator {
		return nil
	}
	c.refused.Inc()
	return c.refusal(class)
}

func (c *ConcurrencyLimit) sample() {
	switch n := runtime.NumGoroutine(); {
	case n > c.MaxGoroutines+c.MaxGoroutines/4:
		c.load.Store(loadCritical)
	case n > c.MaxGoroutines:
		c.load.Store(loadHigh)
	default:
		c.load.Store(loadNormal)
	}
}

// refusal gives long-lived calls the code Unavailable, after which etcd's client tries another member and keeps its watches and leases.
func (c *ConcurrencyLimit) refusal(class Class) error {
	code := codes.ResourceExhausted
	if class == LongLived {
		code = codes.Unavailable
	}
	return status.Error(code, fmt.Sprintf("too many concurrent requests: this process has memory for %d goroutines; try another member, "+
		"or cancel watches and lock requests that are not needed", c.MaxGoroutines))
}
