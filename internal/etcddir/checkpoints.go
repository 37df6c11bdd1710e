package etcddir

import (
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// maxCheckpoints bounds the result of LeaseCheckpoints. etcd stores checkpoints only for leases that go five minutes without a renewal.
const maxCheckpoints = 10_000

// LeaseCheckpoints returns the seconds that remain of each lease for which etcd has a checkpoint at the end of its WAL. All other leases
// restart with their full TTL, as they would in etcd.
func (d *Dir) LeaseCheckpoints() (map[int64]int64, error) {
	if d.log == nil {
		return nil, nil // without the WAL, a renewal may have cleared any checkpoint
	}
	remaining := maps.Clone(d.db.checkpoints)
	err := tail{d, func() error { return nil }}.requests(func(_ uint64, r *pb.InternalRaftRequest) error {
		if r.LeaseRevoke != nil { // its ID may be granted again
			delete(remaining, r.LeaseRevoke.ID)
		}
		for _, c := range r.GetLeaseCheckpoint().GetCheckpoints() {
			if remaining[c.ID] = c.Remaining_TTL; c.Remaining_TTL <= 0 { // etcd logs 0 before it acknowledges a renewal
				delete(remaining, c.ID)
			}
		}
		if r.LeaseGrant != nil { // a late checkpoint may have followed the revocation
			delete(remaining, r.LeaseGrant.ID)
		}
		return nil
	})
	ids := slices.Sorted(maps.Keys(remaining))
	for _, id := range ids[min(len(ids), maxCheckpoints):] {
		delete(remaining, id)
	}
	return remaining, err
}
