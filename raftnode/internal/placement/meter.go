package placement

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// reportUnits is for how long a response to a ping counts. Members ping each other once a second.
const reportUnits = 3

// Meter holds a member's measurements of its links and its disk, and its peers' reports.
type Meter struct {
	self uint64
	// unit is the election timeout, but at least the interval of the pings.
	unit  time.Duration
	peers map[uint64]peer

	lastSync time.Duration // of the current second; 0 without a WAL write
	syncs    window        // one sample a second, so that an idle member forgets slow writes
	sampled  time.Duration
}

type peer struct {
	responded  time.Duration
	roundTrips window
	report     *peerpb.Report // nil from an older build
}

// NewMeter returns the Meter of a member.
func NewMeter(self uint64, electionTimeout time.Duration) *Meter {
	return &Meter{self: self, unit: max(electionTimeout, time.Second), peers: map[uint64]peer{}}
}

// Pinged records a peer's response to a ping.
func (m *Meter) Pinged(now time.Duration, id uint64, roundTrip time.Duration, report *peerpb.Report) {
	p := m.peers[id]
	p.responded, p.report = now, report
	p.roundTrips.add(roundTrip)
	m.peers[id] = p
}

// Synced records the duration of a WAL write.
func (m *Meter) Synced(took time.Duration) { m.lastSync = took }

// Sync returns how long WAL writes have recently taken, or 0 if there were hardly any.
func (m *Meter) Sync() time.Duration { return m.syncs.high() }

// RoundTrip returns the longest round trip to the given members that still respond, except one.
func (m *Meter) RoundTrip(now time.Duration, ids []uint64, except uint64) (longest time.Duration) {
	for _, id := range ids {
		if p, ok := m.fresh(now, id); ok && id != except {
			longest = max(longest, slices.Min(p.roundTrips))
		}
	}
	return longest
}

func (m *Meter) fresh(now time.Duration, id uint64) (peer, bool) {
	if p, ok := m.peers[id]; ok && now-p.responded <= reportUnits*m.unit {
		return p, true
	}
	return peer{}, false
}

// measure returns a report with this member's links and latency.
//
// A link counts if pings succeed in both directions, and has the longer of the two round trips: a process that is short of CPU responds
// late, whereas its own pings can look fast.
//
// A pessimistic latency includes a single slow or overdue operation. It suits a follower, which must not look better than it is, and a
// leader whose slow commits already show congestion.
func (m *Meter) measure(now time.Duration, voters apply.Voters, pessimistic bool) *peerpb.Report {
	if now-m.sampled >= time.Second {
		m.syncs.add(m.lastSync)
		m.lastSync, m.sampled = 0, now
	}
	r := &peerpb.Report{Links: []uint64{m.self}, RoundTripsNs: map[uint64]int64{}}
	roundTrips := []int64{0}
	for _, id := range voters {
		p, known := m.peers[id]
		if !known {
			continue
		}
		back, mutual := p.report.GetRoundTripsNs()[m.self]
		roundTrip := p.roundTrips.high()
		if _, fresh := m.fresh(now, id); !fresh {
			roundTrip = reportUnits * m.unit
		} else if r.RoundTripsNs[id] = int64(roundTrip); mutual || p.report == nil {
			r.Links = append(r.Links, id)
		}
		if pessimistic {
			roundTrip = max(roundTrip, p.roundTrips[len(p.roundTrips)-1], now-p.responded-m.unit)
		}
		roundTrips = append(roundTrips, max(int64(roundTrip), back))
	}
	slices.Sort(roundTrips)
	sync := m.Sync()
	if pessimistic && len(m.syncs) > 0 {
		sync = max(sync, m.lastSync, m.syncs[len(m.syncs)-1])
	}
	r.LatencyNs = int64(sync) + roundTrips[min(voters.Quorum(), len(roundTrips))-1]
	return r
}
