package peers

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/timeouts"
	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/raftnode/internal/work"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Unit returns [timeouts.Unit] for this member's election timeout.
func (t *Table) Unit() time.Duration { return timeouts.Unit(t.election) }

// Ping returns the results of the pings to a peer, and whether the peer still responds to them.
func (t *Table) Ping(now time.Duration, id uint64) (p Ping, fresh bool) {
	p = t.get(id).ping
	return p, len(p.RoundTrips) > 0 && now-p.At <= timeouts.ReportUnits*t.Unit()
}

// RoundTrip returns the longest round trip to the given members that still respond, except one.
func (t *Table) RoundTrip(now time.Duration, ids []uint64, except uint64) (longest time.Duration) {
	for _, id := range ids {
		if p, fresh := t.Ping(now, id); fresh && id != except {
			longest = max(longest, slices.Min(p.RoundTrips))
		}
	}
	return longest
}

// SlowAlone reports whether a ping to a peer is slow, and pings to a quorum that were sent no earlier were much faster. The order rules out
// that all links have become slow at once.
func (t *Table) SlowAlone(now time.Duration, id uint64, voters apply.Voters) bool {
	sent, took, responded := t.lastPing(id)
	if next := sent + took + t.Unit(); now-next > took { // the next ping is overdue
		sent, took = next, now-next
	}
	slow := responded && took >= t.election/work.FasterFactor
	return slow && voters.Elect(func(voter uint64) bool {
		otherSent, otherTook, responded := t.lastPing(voter)
		faster := responded && otherSent >= sent && work.FasterFactor*otherTook <= took
		return voter == t.self || faster
	})
}

// lastPing describes the last ping to which a peer has responded, if there is one.
func (t *Table) lastPing(id uint64) (sent, took time.Duration, responded bool) {
	r := t.records[id]
	if r == nil || len(r.ping.RoundTrips) == 0 {
		return 0, 0, false
	}
	took = r.ping.RoundTrips[len(r.ping.RoundTrips)-1]
	return r.ping.At - took, took, true
}

// Blames reports whether [Table.SlowAlone] has recently been true of this member on a peer.
func (t *Table) Blames(id uint64) bool { return t.get(id).blames.within(t.Unit(), t.clock()) }

// EverHeard returns the peers that have sent a message since this member started, ordered by ID.
func (t *Table) EverHeard() []uint64 {
	return slices.DeleteFunc(t.ids(), func(id uint64) bool { return !t.records[id].heard.set })
}

// HeardWithin reports whether a peer has sent a message of any kind within a period.
func (t *Table) HeardWithin(id uint64, period, now time.Duration) bool {
	return t.get(id).heardMonotonic.within(period, now)
}

// Reachable reports whether a peer has sent a message of any kind within the last election timeout.
func (t *Table) Reachable(id uint64, now time.Duration) bool {
	return t.HeardWithin(id, t.election, now)
}

// Alive reports whether a member has taken part in Raft within the last election timeout. A member that repairs its WAL is reachable but
// not alive: it sends requests, but can neither vote nor acknowledge.
func (t *Table) Alive(id uint64) bool {
	return id == t.self || t.get(id).raft.within(t.election, t.clock())
}

// AliveSince reports whether a member has taken part in Raft at or after a time.
func (t *Table) AliveSince(id uint64, since steady.Time) bool {
	return id == t.self || t.get(id).raft.at >= since
}

// Starting reports whether a peer has booted within a period, and has not acknowledged an append yet. It may be fetching a snapshot.
func (t *Table) Starting(id uint64, period, now time.Duration) bool {
	r := t.get(id)
	return r.starting && r.booted.within(period, now)
}

// Leaderless reports whether a peer has exited, or has reported recently, and after a given time, that it has no leader.
func (t *Table) Leaderless(id uint64, since steady.Time) bool {
	r := t.get(id)
	current := r.pinged.at >= since && r.pinged.within(timeouts.ReportUnits*t.Unit(), t.clock())
	return r.exited || current && r.ping.Report.GetLeaderless()
}
