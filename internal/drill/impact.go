package drill

import (
	"math"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
)

const forever = time.Duration(math.MaxInt64)

// neighbors returns the rounds that had a heavy client, with its impact on the other clients. An election or a lost lease belongs
// to the last round whose setup began before it.
func (m *measured) neighbors() (all []report.Neighbor) {
	if !m.scenario.HeavyClients {
		return nil
	}
	for i, s := range m.rounds {
		next := forever
		if i+1 < len(m.rounds) {
			next = m.rounds[i+1].setupAt
		}
		n := s.neighbor
		n.Before, n.During = m.smallRequests(s.begin-baseline, s.begin), m.smallRequests(s.begin, max(s.healing, s.well))
		n.Elections, n.LeasesLost = m.elections(s.setupAt, next), m.leasesLost(s.setupAt, next)
		all = append(all, n)
	}
	return all
}

// smallRequests sums up the writes and linearizable reads that began in a period.
func (m *measured) smallRequests(from, to time.Duration) (sum report.SmallRequests) {
	var reads, writes []time.Duration
	for i := range m.h.Ops {
		op := &m.h.Ops[i]
		if op.Begin < from || op.Begin >= to || op.Kind == history.Stale {
			continue
		}
		latency := op.End - op.Begin
		if op.Kind.Writes() {
			writes = append(writes, latency)
		} else {
			reads = append(reads, latency)
		}
		if op.Outcome != history.OK {
			sum.Errors++
		}
		sum.Slowest = max(sum.Slowest, latency)
	}
	sum.Reads, sum.ReadP99 = len(reads), percentile(reads, 99)
	sum.Writes, sum.WriteP99 = len(writes), percentile(writes, 99)
	return sum
}

// elections counts the terms that began in a period. Unlike leaderChanges, it includes an election that the old leader wins.
func (m *measured) elections(from, to time.Duration) (n int) {
	var term uint64
	for _, p := range m.h.Polls {
		if term != 0 && p.Term > term && p.At >= from && p.At < to {
			n += int(p.Term - term)
		}
		term = max(term, p.Term)
	}
	return n
}

// leasesLost counts the leases that expired in a period although their holder kept sending renewals. The load does not renew a
// lease that it lets expire, so every renewal that finds its lease gone is such a loss.
func (m *measured) leasesLost(from, to time.Duration) (n int) {
	for _, l := range m.h.Leases {
		renewed := l.Granted
		for _, r := range l.Renewals {
			if r.Confirmed {
				renewed = r.End
			}
			if r.Gone {
				if expired := min(renewed+l.TTL, r.End); expired >= from && expired < to {
					n++
				}
				break
			}
		}
	}
	return n
}
