package apply

import (
	"fmt"
	"runtime"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Near the memory limit, Go's collector lets the heap grow rather than take all CPU time. So the garbage of an expiry counts too.
func TestRevocationOfLongKeysMakesLittleGarbage(t *testing.T) {
	const leases, groups, groupKeys, keyBytes, mostCopies = 4, 50, 100, 1000, 8
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	for id := range int64(leases) {
		r.commit(grantOf(1+id, 10))
	}
	for group := range int64(groups) {
		var puts []*pb.InternalRaftRequest
		for i := range groupKeys {
			key := fmt.Appendf(nil, "%-*s", keyBytes, fmt.Sprint(group, "/", i))
			puts = append(puts, &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: key, Lease: 1 + group%leases}})
		}
		r.commit(puts...)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for id := range int64(leases) {
		r.commit(revokeOf(1 + id))
	}
	runtime.ReadMemStats(&after)
	if left := r.m.View().KV.Keys(); left > 0 {
		t.Fatalf("%d keys are left", left)
	}
	copies := float64(after.TotalAlloc-before.TotalAlloc) / (groups * groupKeys * keyBytes)
	t.Logf("the revocations allocate %.1f times the size of their keys", copies)
	if copies > mostCopies {
		t.Errorf("want at most %d times", mostCopies)
	}
}
