package apply

import (
	"fmt"
	"runtime"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/backend"
)

func heapAfterCollection() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties bbolt's pool of pages
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// The estimate that requests are refused by covers what they take: after the apply, while a view holds the old index, and in the commit.
func TestDeletionsFitTheirEstimate(t *testing.T) {
	for _, c := range []struct {
		keys, keyBytes int
		lease          int64
	}{{40_000, 12, 0}, {40_000, 12, 7}, {8_000, 1024, 0}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			r := newRig(t, RequestID{Member: 1, Epoch: 1})
			r.commit(grantOf(7, 60))
			for first := 0; first < c.keys; first += 1000 {
				puts := make([]*pb.InternalRaftRequest, 1000)
				for i := range puts {
					puts[i] = &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: fmt.Appendf(nil, "%0*d", c.keyBytes, first+i), Lease: c.lease}}
				}
				r.commit(puts...)
				r.flush()
			}
			r.reopen()
			request := &pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}}
			if c.lease != 0 {
				request = revokeOf(c.lease)
			}
			old := r.m.View()
			d := old.Deletions(request)
			if d != (Deletions{c.keys, int64(c.keys * c.keyBytes)}) {
				t.Fatalf("the request is expected to delete %+v", d)
			}
			before, fileBefore := heapAfterCollection(), r.db.InUse()
			r.commit(request)
			applied := heapAfterCollection() - before
			runtime.KeepAlive(old)

			f, err := r.m.Seal()
			if err != nil {
				t.Fatal(err)
			}
			f.rows.AddTo(f.batch)
			var committing int64
			f.batch.PutAll(backend.Key, func(func(key, value []byte) bool) { committing = heapAfterCollection() - before }, 0, 0)
			if err := r.m.Flushed(f, r.db.Commit(f.batch)); err != nil {
				t.Fatal(err)
			}
			committing += r.db.InUse() - fileBefore // bbolt holds all new pages in memory before it writes them

			keys := int64(c.keys)
			t.Logf("bytes per key: %d after the apply, %d in the commit, %d estimated", applied/keys, committing/keys, d.Memory()/keys)
			if peak := max(applied, committing); r.m.View().KV.Keys() != 0 || peak > d.Memory() || peak < d.Memory()/2 {
				t.Errorf("the peak must be between half the estimate and all of it; %d keys are left", r.m.View().KV.Keys())
			}
		})
	}
}
