package vitals

import (
	"slices"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// dialRoundTrips is the cost of a ping on a new connection: the handshakes of TCP, TLS and HTTP/2, and the ping itself.
const dialRoundTrips = 4

// Links tests what the periodic pings leave open: whether large packets reach a peer, and whether a new connection does. It opens at
// most one connection to each peer at a time, however often it is called. The zero value is ready for use.
type Links struct {
	probes Probes[linkTest]

	mu       sync.Mutex
	silentAt map[uint64]time.Time // by peer: when its periodic pings were last seen to fail
}

type linkTest struct {
	peer uint64
	dial bool
}

// Probe sets the pending pings and dials in v, which must have its round trips.
func (l *Links) Probe(v *peerpb.Vitals, peers []uint64, pingPadded, redial func(peer uint64) error) {
	tests := map[linkTest]Test{}
	for _, peer := range peers {
		roundTrip := time.Duration(v.RoundTrips[peer].GetMedianNs())
		tests[linkTest{peer: peer}] = Test{Run: func() error { return pingPadded(peer) }}
		tests[linkTest{peer: peer, dial: true}] = Test{Run: func() error { return redial(peer) }, Expected: dialRoundTrips * roundTrip}
	}
	v.PendingPings, v.PendingDials = map[uint64]int64{}, map[uint64]int64{}
	returned := l.recordOutages(v, peers)
	for test, p := range l.probes.Pending(tests) {
		if at, ok := returned[test.peer]; ok {
			p.For = min(p.For, time.Since(at))
		}
		// A dial also counts as a ping, so that the diagnosis relies on no link with a pending dial.
		v.PendingPings[test.peer] = max(v.PendingPings[test.peer], p.For.Milliseconds())
		if test.dial {
			v.PendingDials[test.peer] = p.For.Milliseconds()
		}
	}
}

// recordOutages returns, for the peers that respond again, when they were last silent. A test that failed during an outage of the whole link
// says nothing about large packets or new connections.
func (l *Links) recordOutages(v *peerpb.Vitals, connected []uint64) (returned map[uint64]time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.silentAt == nil {
		l.silentAt = map[uint64]time.Time{}
	}
	returned = map[uint64]time.Time{}
	for peer, last := range v.LastPings {
		overdue := time.Since(time.UnixMilli(last)) > ProbeTimeout+time.Duration(v.RoundTrips[peer].GetMedianNs())
		if overdue || !slices.Contains(connected, peer) {
			l.silentAt[peer] = time.Now()
		} else if at, ok := l.silentAt[peer]; ok {
			returned[peer] = at
		}
	}
	return returned
}
