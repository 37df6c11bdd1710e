package placement

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/timeouts"
	"github.com/quorumkv/quorumkv/raftnode/internal/peers"
	"github.com/quorumkv/quorumkv/raftnode/internal/work"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// meter measures a member's links and its disk.
type meter struct {
	self  uint64
	peers *peers.Table

	lastSync time.Duration // of the current second; 0 without a WAL write
	syncs    work.Window   // one sample a second, so that an idle member forgets slow writes
	sampled  time.Duration
}

// Synced records the duration of a WAL write.
func (m *meter) Synced(took time.Duration) { m.lastSync = took }

// Sync returns how long WAL writes have recently taken, or 0 if there were hardly any.
func (m *meter) Sync() time.Duration { return m.syncs.High() }

// measure returns a report with this member's links and latency.
//
// A link counts if pings succeed in both directions, and has the longer of the two round trips: a process that is short of CPU responds
// late, whereas its own pings can look fast.
//
// A pessimistic latency includes a single slow or overdue operation. It suits a follower, which must not look better than it is, and a
// leader whose slow commits already show congestion.
func (m *meter) measure(now time.Duration, s State) *peerpb.Report {
	voters, pessimistic := s.Voters, s.Congested || s.Leader != m.self
	if now-m.sampled >= time.Second {
		m.syncs.Add(m.lastSync)
		m.lastSync, m.sampled = 0, now
	}
	r := &peerpb.Report{Links: []uint64{m.self}, RoundTripsNs: map[uint64]int64{}}
	roundTrips := []int64{0}
	for _, id := range voters {
		p, fresh := m.peers.Ping(now, id)
		if len(p.RoundTrips) == 0 {
			continue
		}
		back, mutual := p.Report.GetRoundTripsNs()[m.self]
		roundTrip := p.RoundTrips.High()
		if fresh {
			r.RoundTripsNs[id] = int64(roundTrip)
		} else {
			roundTrip = timeouts.ReportUnits * m.peers.Unit()
		}
		if starting := p.Report == nil; fresh && (mutual || starting) {
			r.Links = append(r.Links, id)
		}
		if pessimistic {
			roundTrip = max(roundTrip, p.RoundTrips[len(p.RoundTrips)-1], now-p.At-m.peers.Unit())
		}
		roundTrips = append(roundTrips, max(int64(roundTrip), back))
	}
	slices.Sort(roundTrips)
	sync := m.Sync()
	if pessimistic && len(m.syncs) > 0 {
		sync = max(sync, s.WALAge, m.lastSync, m.syncs[len(m.syncs)-1])
	}
	r.LatencyNs = int64(sync) + roundTrips[min(voters.Quorum(), len(roundTrips))-1]
	return r
}
