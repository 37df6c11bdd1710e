// Package peers holds what a member knows about each of its peers, and defines the predicates on that knowledge. It has no side effects.
//
// Most times are on the pause-safe clock, so that a member whose own process was paused does not conclude that its peers have failed. Where
// a wrong "no" costs little, a method instead takes the monotonic time as its argument now.
package peers

import (
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/raftnode/internal/work"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Table has one record for each peer.
type Table struct {
	self     uint64
	election time.Duration
	clock    func() steady.Time
	match    func(id uint64) uint64
	records  map[uint64]*record
	led      ledTerm
}

type record struct {
	// Contact.
	heard          moment[steady.Time]   // the last message of any kind
	heardMonotonic moment[time.Duration] // the same
	raft           moment[steady.Time]   // the last Raft message of the running process
	absent         moment[steady.Time]   // the last sign that its raft may not run: an exit, or a repair, for which it may need a leader
	booted         moment[time.Duration]
	starting       bool // it has not acknowledged an append since it booted

	ping   Ping
	pinged moment[steady.Time]
	exited bool
	blames moment[steady.Time] // its last message with SlowAlone

	// The latest heartbeat or heartbeat response.
	heartbeat        moment[steady.Time]
	condition        *peerpb.Condition
	busy, lowOnSpace bool
	busySince        steady.Time // since when it has been busy without storing a new entry

	forwarded uint64 // the highest sequence number of its Forward messages
	sent      sentAppend
	follower  follower
}

// reading is a time on the pause-safe clock or on the monotonic clock.
type reading interface{ steady.Time | time.Duration }

// moment is a time that may be unset.
type moment[T reading] struct {
	at  T
	set bool
}

func at[T reading](now T) moment[T] { return moment[T]{now, true} }

func (m moment[T]) within(period time.Duration, now T) bool {
	return m.set && time.Duration(now-m.at) < period
}

// Ping is what the pings to a peer have returned.
type Ping struct {
	At         time.Duration  // monotonic
	RoundTrips work.Window    // empty if the peer has never responded
	Report     *peerpb.Report // nil until the peer has made one
}

// New returns the Table of a member. clock is the pause-safe clock, and match returns the last index that raft knows a follower to have.
func New(self uint64, electionTimeout time.Duration, clock func() steady.Time, match func(id uint64) uint64) *Table {
	return &Table{self: self, election: electionTimeout, clock: clock, match: match, records: map[uint64]*record{}}
}

// get returns a peer's record, which it creates if necessary.
func (t *Table) get(id uint64) *record {
	r := t.records[id]
	if r == nil {
		r = &record{}
		t.records[id] = r
	}
	return r
}

func (t *Table) ids() []uint64 { return slices.Sorted(maps.Keys(t.records)) }

// Received records a message from a peer.
func (t *Table) Received(now time.Duration, m *peerpb.Message) {
	r := t.get(m.GetFrom())
	r.heard, r.heardMonotonic = at(t.clock()), at(now)
	r.forwarded = max(r.forwarded, m.GetForward().GetSequence())
	if m.GetSlowAlone() {
		r.blames = r.heard
	}
	if m.GetLogFetch() != nil || m.GetSnapshotFetch() != nil {
		r.absent = r.heard
	}
	if raft := m.GetRaft(); raft != nil {
		r.raft = r.heard
		if raft.GetType() == raftpb.MsgAppResp && !raft.GetReject() {
			r.starting, r.sent = false, sentAppend{}
		}
	}
}

// Heartbeat records what a peer says about itself with a heartbeat or a heartbeat response.
func (t *Table) Heartbeat(m *peerpb.Message) {
	r := t.get(m.GetFrom())
	advanced := m.GetCondition().GetDurable() != r.condition.GetDurable() // its acknowledgements may be what gets lost
	if !r.busy || advanced {
		r.busySince = t.clock()
	}
	r.heartbeat, r.condition, r.busy, r.lowOnSpace = at(t.clock()), m.GetCondition(), m.GetBusy(), m.GetLowOnSpace()
}

// Pinged records a peer's response to a ping.
func (t *Table) Pinged(now time.Duration, id uint64, roundTrip time.Duration, report *peerpb.Report) {
	r := t.get(id)
	r.ping.At, r.ping.Report, r.pinged, r.exited = now, report, at(t.clock()), false
	r.ping.RoundTrips.Add(roundTrip)
}

// Booted records that a peer has started a new process, which gets a whole timeout to catch up.
func (t *Table) Booted(now time.Duration, id uint64) {
	r := t.get(id)
	r.booted, r.starting, r.follower.stored = at(now), true, work.Cursor{}
	r.forwarded, r.sent, r.exited = 0, sentAppend{}, false
}

// Exited records that a peer's process has ended.
func (t *Table) Exited(id uint64) {
	r := t.get(id)
	r.absent, r.raft, r.starting = r.heard, moment[steady.Time]{}, false
	r.exited = r.pinged.within(2*t.Unit(), t.clock()) // after a longer silence, it may be a firewall that refuses connections
}

// Remove forgets a member that has left the cluster.
func (t *Table) Remove(id uint64) { delete(t.records, id) }
