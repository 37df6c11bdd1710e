// Package vitals records the recent measurements from which package diagnosis finds slow disks, slow links and heavy clients. Its memory
// is bounded.
package vitals

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// A series keeps at most one sample per interval. Fast operations are more frequent than slow ones, and would otherwise hide them.
	sampleInterval = 100 * time.Millisecond
	maxSamples     = 600
	// A cluster with few writes needs minutes to collect enough samples. Peers are pinged every second.
	syncWindow = 5 * time.Minute
	pingWindow = time.Minute
)

// Recorder is safe for concurrent use. The zero value is ready for use.
type Recorder struct {
	mu      sync.Mutex
	syncs   series
	pings   map[uint64]*series
	readers readers

	won       series
	elections map[uint64]time.Time // of all members, by random ID
	runs      map[uint64]peerRuns
}

// WALSync records the duration of a WAL append with its fsync.
func (r *Recorder) WALSync(took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.syncs.add(time.Now(), took)
}

// RoundTrip records the duration of a ping.
func (r *Recorder) RoundTrip(peer uint64, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pings == nil {
		r.pings = map[uint64]*series{}
	}
	if r.pings[peer] == nil {
		r.pings[peer] = new(series)
	}
	r.pings[peer].add(time.Now(), took)
	r.noteInterruption(peer, took)
}

// Vitals returns the measurements. The caller fills in the other fields.
func (r *Recorder) Vitals() *peerpb.Vitals {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	v := &peerpb.Vitals{WalSync: r.syncs.since(now.Add(-syncWindow)), RoundTrips: map[uint64]*peerpb.Latency{}, Readers: r.readers.heaviest(now)}
	r.countEvents(v, now)
	v.LastPings = map[uint64]int64{}
	for peer, s := range r.pings {
		if l := s.since(now.Add(-pingWindow)); l != nil {
			v.RoundTrips[peer], v.LastPings[peer] = l, (*s)[len(*s)-1].at.UnixMilli()
		} else {
			delete(r.pings, peer)
		}
	}
	return v
}

type sample struct {
	at   time.Time
	took time.Duration
}

// series holds the latest samples, oldest first.
type series []sample

func (s *series) add(now time.Time, took time.Duration) {
	if n := len(*s); n == 0 || now.Sub((*s)[n-1].at) >= sampleInterval {
		*s = append((*s)[max(0, n+1-maxSamples):], sample{now, took})
	}
}

// since summarizes the samples after a time. It returns nil if there are no such samples.
func (s series) since(start time.Time) *peerpb.Latency {
	s = slices.DeleteFunc(slices.Clone(s), func(x sample) bool { return x.at.Before(start) })
	if len(s) == 0 {
		return nil
	}
	slices.SortFunc(s, func(a, b sample) int { return cmp.Compare(a.took, b.took) })
	return &peerpb.Latency{Samples: int64(len(s)), MedianNs: int64(s[len(s)/2].took), P90Ns: int64(s[len(s)*9/10].took)}
}
