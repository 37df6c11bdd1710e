package port

import (
	"container/list"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/server/internal/guards"
)

// Places shares out the connections that others may have to this member, on all listeners of a kind together, so that
// log, state and peers keep the descriptors that they need.
//
// A connection gets its place with its first request. Until then it only waits, and when there is no room left, the one that
// has waited longest goes: whoever says nothing keeps nobody out. A client that asks when all places are taken is told so
// and turned away, see turnAway.
//
// Operators have a few places of their own. What tells them from clients is the first request: one about the member itself.
// Their address does not, since clients often run on the member's own machine. They need no place for long, so the newest
// takes the oldest's.
type Places struct {
	// Guards gets what the guards do to these connections. It may be nil, and must be set before the first connection.
	Guards *guards.Log

	share    Share
	forPeers bool

	mu sync.Mutex
	// at has the connections of each standing, those that came first in front.
	at [gone]list.List

	turnedAway, dropped prometheus.Counter
}

// Share is how many connections there may be.
type Share struct {
	Clients   int // that have asked for something
	Operators int
	Waiting   int // beside them, that have not asked yet; while places are free, their room is taken too
}

func (s Share) total() int { return s.Clients + s.Operators + s.Waiting }

// standing is what a connection has come to.
type standing int

const (
	waiting  standing = iota // for its first request, or for the end of being turned away
	client                   // has a place
	operator                 // has one of the operators' places
	gone                     // closed, or about to be
)

// hearing is how long a connection may at least take for its first request, however many others want its room.
const hearing = 500 * time.Millisecond

// NewPlaces returns the limit for the connections of a kind, which is "client" or "peer".
func NewPlaces(s Share, kind string, r prometheus.Registerer) *Places {
	p := &Places{share: s, forPeers: kind == "peer"}
	labels := prometheus.Labels{"kind": kind}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels})
		r.MustRegister(c)
		return c
	}
	p.turnedAway = counter("quorumkv_connections_refused_total", "Total number of connections that sent a request and were rejected "+
		"because the connection limit was reached.")
	p.dropped = counter("quorumkv_connections_dropped_total", "Total number of connections that were closed before their first request, "+
		"to make room for new connections.")
	r.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "quorumkv_connections", Help: "Number of open connections.", ConstLabels: labels,
		}, func() float64 { return float64(p.Open()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "quorumkv_connections_limit", Help: "Maximum number of open connections.", ConstLabels: labels,
		}, func() float64 { return float64(s.total()) }),
	)
	return p
}

func (p *Places) Open() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.at {
		n += p.at[i].Len()
	}
	return n
}

// all returns the connections that are open.
func (p *Places) all() (vs []*Visitor) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.at {
		for e := p.at[i].Front(); e != nil; e = e.Next() {
			vs = append(vs, e.Value.(*Visitor))
		}
	}
	return vs
}

// Visitor is a connection that places knows, until it is closed.
type Visitor struct {
	net.Conn
	places *Places
	came   time.Time
	open   context.Context // ends with the connection
	end    context.CancelFunc
	tls    atomic.Pointer[tls.ConnectionState] // nil if it is not secure
	// certificateLogin is set if the common name of the client certificate is the user.
	certificateLogin atomic.Bool
	// written is how many bytes the other end has taken, or its system for it.
	written atomic.Uint64
	// relay is set before the HTTP server gets an HTTP/2 connection of a port that also serves gRPC.
	relay *relay

	// Guarded by places.mu.
	standing standing
	element  *list.Element
}

// Age returns for how long the connection has been open.
func (v *Visitor) Age() time.Duration { return time.Since(v.came) }

// Enter lets a connection in. When there is no room it waits until there is: what has been heard for long enough makes some.
func (p *Places) Enter(conn net.Conn) *Visitor {
	v := &Visitor{Conn: conn, places: p, came: time.Now(), standing: gone}
	v.open, v.end = context.WithCancel(context.Background())
	for {
		rest := p.tryEnter(v)
		if rest <= 0 {
			return v
		}
		time.Sleep(min(rest, 10*time.Millisecond)) // others may leave earlier
	}
}

// tryEnter returns how long it takes until there is room for sure, or 0 if v is in.
func (p *Places) tryEnter(v *Visitor) (rest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	open := 0
	for i := range p.at {
		open += p.at[i].Len()
	}
	if open >= p.share.total() {
		// The others cannot take all the room, so somebody waits.
		oldest := p.at[waiting].Front().Value.(*Visitor)
		if rest := hearing - time.Since(oldest.came); rest > 0 {
			return rest
		}
		p.drop(oldest, "the connection limit is reached, and this connection has sent no request")
	}
	p.move(v, waiting)
	return 0
}

// seat gives v the place of a client or an operator. It reports whether there was one.
func (p *Places) seat(v *Visitor, as standing) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case v.standing != waiting:
		return false // it was dropped
	case as == client && p.at[client].Len() >= p.share.Clients:
		return false
	case as == operator && p.at[operator].Len() >= p.share.Operators:
		oldest := p.at[operator].Front()
		if oldest == nil {
			return false
		}
		p.drop(oldest.Value.(*Visitor), "the connection limit is reached, and this is the oldest connection for status, health or metrics")
	}
	p.move(v, as)
	return true
}

// full says what a client that gets no place is told.
func (p *Places) full() string {
	if p.forPeers {
		return peerPortFull(p.share)
	}
	return fmt.Sprintf("too many connections: the limit of %d, derived from the open file limit (ulimit -n), is reached; "+
		"try another member, or close connections that are not needed", p.share.Clients)
}

// refused reports a connection that got no place. One that was closed while its first
// request was read is none: it went for the sake of another, or the member stops.
func (p *Places) refused(v *Visitor) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if v.standing == gone {
		return
	}
	p.turnedAway.Inc()
	v.Report(guards.Event{Guard: guards.ConnectionLimit, Reason: p.full()})
}

// drop closes a connection for the sake of another. The caller holds p.mu.
func (p *Places) drop(v *Visitor, reason string) {
	p.move(v, gone)
	p.dropped.Inc()
	v.Report(guards.Event{Guard: guards.ConnectionEviction, Reason: reason})
	_ = v.Conn.Close() // nobody is left to tell
	v.end()
}

// move gives v another standing. The caller holds p.mu.
func (p *Places) move(v *Visitor, to standing) {
	if v.element != nil {
		p.at[v.standing].Remove(v.element)
		v.element = nil
	}
	if v.standing = to; to != gone {
		v.element = p.at[to].PushBack(v)
	}
}

// Close gives the place back.
func (v *Visitor) Close() error {
	err := v.Conn.Close() // first: the descriptor has to be free when the place is
	v.end()
	v.places.mu.Lock()
	defer v.places.mu.Unlock()
	v.places.move(v, gone)
	return err
}
