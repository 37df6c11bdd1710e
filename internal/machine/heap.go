package machine

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// reserveShare is the divisor of Memory that is kept for what is outside Go's control: the program's code, socket
	// buffers and the page cache.
	reserveShare = 8
	// collectPause is the shortest time between two garbage collections that clients can force.
	collectPause = time.Second
)

// HeapLimit is how many bytes the Go runtime should use at most.
func HeapLimit() int64 { return Memory() - Memory()/reserveShare }

// Available is how many bytes the process can still allocate: HeapLimit less what was live at the last garbage collection.
func Available() int64 {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	return max(0, HeapLimit()-int64(samples[0].Value.Uint64()+samples[1].Value.Uint64()))
}

var forced struct {
	sync.Mutex
	at time.Time
}

// AvailableFor is Available for a caller that refuses a request unless the result is at least need. If the last garbage collection
// left too little, it collects again first, because what was live then may be garbage by now.
func AvailableFor(need int64) int64 {
	if available := Available(); need <= available || need > HeapLimit() {
		return available
	}
	forced.Lock()
	defer forced.Unlock()
	if time.Since(forced.at) > collectPause {
		runtime.GC()
		runtime.GC() // buffers in a sync.Pool survive one collection
		forced.at = time.Now()
	}
	return Available()
}
