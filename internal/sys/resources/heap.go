package resources

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// reserveShare is the divisor of Limit that is kept for what is outside Go's control: the program's code, socket
	// buffers and the page cache.
	reserveShare = 8
	// pauseFactor limits the garbage collections that clients can force: each is followed by a pause that many times as long.
	pauseFactor = 4
)

// HeapLimit is how many bytes the Go runtime should use at most.
func HeapLimit() int64 {
	limit := Limit()
	return limit - limit/reserveShare
}

// Available is how many bytes the process can still allocate: HeapLimit less what was live at the last garbage collection.
func Available() int64 {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(samples)
	return max(0, HeapLimit()-int64(samples[0].Value.Uint64()+samples[1].Value.Uint64()))
}

// forced describes the last garbage collection that AvailableFor ran.
var forced struct {
	sync.Mutex
	began, next time.Time
}

// AvailableFor is Available for a caller that refuses a request unless the result is at least need. If the last garbage collection
// left too little, it collects again first, because what was live then may be garbage by now. It may block for that long.
func AvailableFor(need int64) int64 {
	if available := Available(); need <= available {
		return available
	}
	asked := time.Now()
	forced.Lock()
	defer forced.Unlock()
	if forced.began.Before(asked) { // callers that waited together share a collection
		time.Sleep(time.Until(forced.next))
		forced.began = time.Now()
		runtime.GC()
		runtime.GC() // buffers in a sync.Pool survive one collection
		forced.next = time.Now().Add(pauseFactor * time.Since(forced.began))
	}
	return Available()
}
