package gctuner

import (
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// restInterval is how long a heap has to grow by less than restBytes to be at rest.
	restInterval = 500 * time.Millisecond
	restBytes    = 4 << 20
	// leastRelease is worth a collection.
	leastRelease = 32 << 20
	// releasePause keeps short bursts from paying for the same pages again and again.
	releasePause = 10 * time.Second
)

// releaseAtRest gives the memory of a burst back to the system when the burst is over. Go would take minutes.
func releaseAtRest() {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	var before uint64
	var released time.Time
	for range time.Tick(restInterval) {
		metrics.Read(samples)
		allocated, live := samples[0].Value.Uint64(), samples[1].Value.Uint64()
		held := samples[2].Value.Uint64() + samples[3].Value.Uint64()
		// Half of what is live is more than a quiet heap gathers between two collections.
		if allocated-before < restBytes && held > live+live/2+leastRelease && time.Since(released) > releasePause {
			debug.FreeOSMemory()
			released = time.Now()
		}
		before = allocated
	}
}
