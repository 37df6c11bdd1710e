package vitals

import (
	"maps"
	"math/rand/v2"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// EventWindow is the period over which elections and restarts are counted.
	EventWindow = 10 * time.Minute
	// InterruptionWindow is the period over which the interruptions of a link are counted.
	InterruptionWindow = time.Minute
	// interruption is the time between two responses to pings, beyond the usual round trip, from which a link counts as interrupted. Half of
	// it is the pause between pings.
	interruption = 2 * time.Second
	// maxElections keeps the response to a ping within one packet.
	maxElections = 50
)

// peerRuns has a peer's latest boot epoch, the times at which the epoch rose, and the stability of the link during that epoch.
type peerRuns struct {
	epoch    uint64
	restarts series

	lastPing      time.Time
	fastestPing   time.Duration
	interruptions series
}

// Elected records that this member has won an election.
func (r *Recorder) Elected() {
	r.MergeElections(map[uint64]int64{rand.Uint64(): 0}, 0)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.won.add(time.Now(), 0)
}

// Elections returns the ages of the recent elections in milliseconds. Members gossip them with their pings, so that the count survives a
// crash loop that moves from leader to leader.
func (r *Recorder) Elections() map[uint64]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.elections, func(_ uint64, at time.Time) bool { return time.Since(at) > EventWindow })
	ages := map[uint64]int64{}
	for id, at := range r.elections {
		ages[id] = time.Since(at).Milliseconds()
	}
	return ages
}

// MergeElections takes a peer's result of Elections, which is at most delay old.
func (r *Recorder) MergeElections(ages map[uint64]int64, delay time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.elections == nil {
		r.elections = map[uint64]time.Time{}
	}
	for id, ms := range ages {
		if r.elections[id].IsZero() && len(r.elections) < maxElections {
			r.elections[id] = time.Now().Add(-delay - time.Duration(ms)*time.Millisecond)
		}
	}
}

// PeerConnected records the boot epoch of a peer that has connected.
func (r *Recorder) PeerConnected(peer, epoch uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.runs == nil {
		r.runs = map[uint64]peerRuns{}
	}
	runs, known := r.runs[peer]
	if known && epoch > runs.epoch {
		runs = peerRuns{restarts: runs.restarts}
		runs.restarts.add(time.Now(), 0)
	}
	runs.epoch = max(runs.epoch, epoch)
	r.runs[peer] = runs
}

func (r *Recorder) noteInterruption(peer uint64, took time.Duration) {
	runs, known := r.runs[peer]
	if !known {
		return
	}
	now := time.Now()
	if runs.lastPing.IsZero() {
		runs.fastestPing = took
	} else if now.Sub(runs.lastPing) >= interruption+runs.fastestPing {
		runs.interruptions.add(now, 0)
	}
	runs.lastPing, runs.fastestPing = now, min(runs.fastestPing, took)
	r.runs[peer] = runs
}

func (r *Recorder) countEvents(v *peerpb.Vitals, now time.Time) {
	start := now.Add(-EventWindow)
	v.ElectionsWon, v.Restarts = r.won.since(start).GetSamples(), map[uint64]int64{}
	v.Interruptions = map[uint64]int64{}
	for peer, runs := range r.runs {
		if n := runs.interruptions.since(now.Add(-InterruptionWindow)).GetSamples(); n > 0 {
			v.Interruptions[peer] = n
		}
		if n := runs.restarts.since(start).GetSamples(); n > 0 {
			v.Restarts[peer] = n
		}
	}
}
