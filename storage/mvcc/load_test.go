package mvcc

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// A store that fits into memory must also fit while it is loaded.
func TestLoadingTakesLittleMoreThanTheIndex(t *testing.T) {
	const keys, memory = 100_000, 16 << 20
	r := newRig(t)
	for i := range keys {
		r.put(fmt.Sprintf("%041d", i), "")
	}
	r.flush()
	r.store, r.batch = nil, backend.Batch{}
	if err := r.db.Close(); err != nil {
		t.Fatal(err)
	}
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	o, peak := options(), int64(0)
	o.Memory, o.Together = memory, func(jobs ...func()) {
		env.OneByOne(jobs...)
		peak = max(peak, live())
	}
	var err error
	if r.db, err = backend.Open(r.fs, stateDir, o); err != nil {
		t.Fatal(err)
	}
	r.load()
	if extra := peak - live(); extra > memory/loadingShare || r.store.index.live.len() != keys {
		t.Errorf("loading %d keys took %d bytes more than their index", r.store.index.live.len(), extra)
	}
}
