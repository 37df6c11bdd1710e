package guards

import (
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/quorumkv/quorumkv/internal/cli/display"
)

const (
	// Each guard logs burstLines lines at once, and then one line per lineInterval.
	burstLines   = 5
	lineInterval = 10 * time.Second
	// Beyond that, it logs one line per newCauseInterval whose client host and reason it has not logged for causeMemory. One client that
	// keeps failing would otherwise hide the others.
	newCauseInterval = time.Second
	causeMemory      = time.Minute
	// maxFieldBytes bounds each field of a line, because a client chooses parts of them.
	maxFieldBytes = 1 << 10
)

// Event is one action of a guard against a client.
type Event struct {
	Guard  Guard
	Reason string
	Client string // the remote address
	User   string // empty if unknown
	Method string // the gRPC method or the HTTP path; empty for a connection
}

// Log counts and logs events. It is safe for concurrent use, and a nil Log discards them.
type Log struct {
	logger hclog.Logger
	total  *prometheus.CounterVec
	guards map[Guard]*tally
}

// tally is the state of one guard.
type tally struct {
	count      prometheus.Counter
	lines      *rate.Limiter
	suppressed atomic.Int64 // lines since the last one that was written

	mu        sync.Mutex
	newCauses *rate.Limiter
	logged    map[cause]time.Time
}

type cause struct{ host, reason string }

// allow reports whether an event gets a line.
func (t *tally) allow(e Event) bool {
	host, _, _ := net.SplitHostPort(e.Client) // clients without a host count as one
	c, now := cause{host, strings.Clone(e.Reason[:min(len(e.Reason), maxFieldBytes)])}, time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	isNew := now.Sub(t.logged[c]) >= causeMemory
	if !t.lines.Allow() && !(isNew && t.newCauses.Allow()) {
		return false
	}
	maps.DeleteFunc(t.logged, func(_ cause, at time.Time) bool { return now.Sub(at) >= causeMemory })
	t.logged[c] = now
	return true
}

// NewLog registers the counter, with a series for each guard.
func NewLog(logger hclog.Logger, r prometheus.Registerer) *Log {
	total := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "quorumkv_guard_rejections_total",
		Help: "Total number of requests, streams and connections that a protective limit has rejected or closed.",
	}, []string{"guard"})
	r.MustRegister(total)
	return newLog(logger, total)
}

func newLog(logger hclog.Logger, total *prometheus.CounterVec) *Log {
	l := &Log{logger: logger, total: total, guards: map[Guard]*tally{}}
	for g := range messages {
		l.guards[g] = &tally{
			count: total.WithLabelValues(string(g)), lines: rate.NewLimiter(rate.Every(lineInterval), burstLines),
			newCauses: rate.NewLimiter(rate.Every(newCauseInterval), 1), logged: map[cause]time.Time{},
		}
	}
	return l
}

// ForPeers returns the log for the peer port. It has the same counter, and rate limits of its own so that clients cannot hide its lines.
func (l *Log) ForPeers() *Log { return newLog(l.logger.With("port", "peer"), l.total) }

// Report counts e, and logs it unless its guard has exceeded the rate limit.
func (l *Log) Report(e Event) {
	if l == nil {
		return
	}
	t := l.guards[e.Guard]
	t.count.Inc()
	if !t.allow(e) {
		t.suppressed.Add(1)
		return
	}
	fields := []any{"guard", string(e.Guard)}
	for _, f := range [...]struct{ name, text string }{{"client", e.Client}, {"user", e.User}, {"method", e.Method}, {"reason", e.Reason}} {
		if f.text != "" {
			fields = append(fields, f.name, display.BlankControls(f.text[:min(len(f.text), maxFieldBytes)]))
		}
	}
	if suppressed := t.suppressed.Swap(0); suppressed > 0 {
		fields = append(fields, "suppressed", suppressed)
	}
	l.logger.Warn(messages[e.Guard], fields...)
}
