package powercut

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"time"
)

// Request is a write, or a flush of the disk's cache.
type Request struct {
	At     time.Time
	Offset int64
	Data   []byte // nil for a flush
}

// Recording holds the requests that a disk received between a mount and the unmount.
type Recording struct {
	Requests []Request
	initial  Image
}

// Flushes returns the times of the flushes. Just before a flush, the cache holds the most writes.
func (r Recording) Flushes() (times []time.Time) {
	for _, request := range r.Requests {
		if request.Data == nil {
			times = append(times, request.At)
		}
	}
	return times
}

// Cut returns the image that a power cut just before the given time leaves. It has all flushed writes, and each cached sector with the
// probability keep. If keep is 0, rng may be nil.
func (r Recording) Cut(at time.Time, keep float64, rng *rand.Rand) Image {
	image := maps.Clone(r.initial)
	var cached []Request
	for _, request := range r.Requests {
		if !request.At.Before(at) {
			break
		}
		if request.Data != nil {
			cached = append(cached, request)
			continue
		}
		for _, w := range cached {
			image.write(w.Data, w.Offset)
		}
		cached = cached[:0]
	}
	for _, w := range cached {
		unit := atomicUnit(w.Data)
		for i := 0; keep > 0 && i < len(w.Data); i += unit {
			if rng.Float64() < keep {
				image.write(w.Data[i:min(i+unit, len(w.Data))], w.Offset+int64(i))
			}
		}
	}
	return image
}

// atomicUnit returns the size of the pieces into which a write can be torn. Only writes with WAL frames are torn into sectors, because a
// file system may assume that its own blocks are written atomically.
func atomicUnit(data []byte) int {
	if bytes.Contains(data, []byte("QKVe")) || bytes.Contains(data, []byte("QKVs")) {
		return sectorSize
	}
	return blockSize
}
