package mvcc

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
)

// The caller's keys stay allocated here, as in effect they do when they share their spans of the heap with the keys of other leases.
func TestDeleteKeysLeavesNoFurtherCopy(t *testing.T) {
	const count, keyBytes = 4000, 1000
	r := newRig(t)
	r.recent = Recent{-1, -1}
	r.reopen()
	var keys []string
	for i := range count {
		key := fmt.Sprintf("%04d%*s", i, keyBytes, "")
		if i%100 != 0 {
			r.put(key, "v")
		}
		if i%100 != 50 {
			keys = append(keys, key)
		}
	}
	heapAfterFlush := func() int64 {
		r.flush()
		r.put("other", "v") // the next flush replaces all buffers of the large one
		r.flush()
		runtime.GC()
		runtime.GC() // bbolt's pages are in a sync.Pool
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := heapAfterFlush()
	w := r.store.Begin()
	w.DeleteKeys(slices.Values(keys))
	w.End()
	if grown := heapAfterFlush() - before; grown > count*keyBytes/2 {
		t.Errorf("deleting %d bytes of keys has left %d more bytes on the heap", count*keyBytes, grown)
	}
	runtime.KeepAlive(keys)
	if left := r.store.View().Keys(); left != count/100+1 {
		t.Errorf("%d keys are left, want %d", left, count/100+1)
	}
}
