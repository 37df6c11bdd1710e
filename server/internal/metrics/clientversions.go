package metrics

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// ClientVersions counts requests by the API version that the client reports.
type ClientVersions struct {
	vec  *prometheus.CounterVec
	kind string
	// known is copy-on-write, so counting takes no lock.
	known atomic.Pointer[map[string]prometheus.Counter]
	mu    sync.Mutex // held to replace known
	other prometheus.Counter
}

// MaxClientVersions bounds the number of series, because a client can report any version. Further versions count as "other".
const MaxClientVersions = 64

func newClientVersions(vec *prometheus.CounterVec, kind string) *ClientVersions {
	c := &ClientVersions{vec: vec, kind: kind, other: vec.WithLabelValues(kind, "other")}
	c.known.Store(&map[string]prometheus.Counter{"unknown": vec.WithLabelValues(kind, "unknown")})
	return c
}

// Count counts one request.
func (c *ClientVersions) Count(version string) {
	counter, ok := (*c.known.Load())[version]
	if !ok {
		counter = c.add(version)
	}
	counter.Inc()
}

func (c *ClientVersions) add(version string) prometheus.Counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := *c.known.Load()
	if counter, ok := known[version]; ok {
		return counter
	}
	if len(known) >= MaxClientVersions {
		return c.other
	}
	known = maps.Clone(known)
	known[version] = c.vec.WithLabelValues(c.kind, version)
	c.known.Store(&known)
	return known[version]
}
