package gctuner

import (
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// A heap is at rest when it has grown by less than restBytes in each restInterval of restPeriod. A member whose disk stalls allocates
	// just as little, and then needs its memory for the backlog, so restPeriod is longer than a common stall.
	restPeriod   = 5 * time.Second
	restInterval = 500 * time.Millisecond
	restBytes    = 4 << 20
	// leastRelease is worth a collection. After a burst less is, because a steady load would not need that memory again at once.
	leastRelease           = 32 << 20
	leastReleaseAfterBurst = 4 << 20
	// burstBytes is the growth in restInterval that counts as a burst.
	burstBytes = 2 * restBytes
	// releasePause keeps short bursts from paying for the same pages again and again.
	releasePause = 10 * time.Second
)

// releaseAtRest gives the memory of a burst back to the system when the burst is over. Go would take minutes.
func releaseAtRest() {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	var r releaser
	for now := range time.Tick(restInterval) {
		metrics.Read(samples)
		if r.due(now, samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()+samples[3].Value.Uint64()) {
			debug.FreeOSMemory()
		}
	}
}

// releaser decides when to release memory.
type releaser struct {
	allocated uint64 // since the process started, at the last call
	burst     bool   // there was one since the last release
	released  time.Time
	// rest is the sum of the quiet intervals in a row. Unlike the clock, it does not advance while the process is frozen.
	rest time.Duration
	// excess is set if a release was worth a collection at some time in this rest. The runtime may have returned a part since.
	excess bool
}

// due is called once in each restInterval. held is the heap memory that the process has not returned.
func (r *releaser) due(now time.Time, allocated, live, held uint64) bool {
	growth, least := allocated-r.allocated, uint64(leastRelease)
	if r.allocated, r.burst = allocated, r.burst || growth >= burstBytes; r.burst {
		least = leastReleaseAfterBurst
	}
	if growth >= restBytes {
		r.rest, r.excess = 0, false
		return false
	}
	r.rest += restInterval
	// Half of what is live is more than a quiet heap gathers between two collections.
	r.excess = r.excess || held > live+live/2+least
	if r.rest < restPeriod || !r.excess || now.Sub(r.released) <= releasePause {
		return false
	}
	r.burst, r.excess, r.released = false, false, now
	return true
}
