package limits

import (
	"context"
	"fmt"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// waitingTombstoneBytes of tombstones may wait in memory and in the WAL for a disk that is full, so that ordinary deletes keep working.
const waitingTombstoneBytes = 256 << 10

// DeleteSpace keeps deletes whose tombstones do not fit on this member's disk out of the Raft log. All tombstones of a request reach the
// state file in one commit, and no compaction frees space before that commit.
type DeleteSpace struct {
	// Free returns the free space of the volume, and must be cheap.
	Free func() (uint64, error)
	// Measure returns all space that a commit could use, once the earlier changes are committed.
	Measure func(context.Context) (uint64, error)

	inFlight atomic.Int64 // bounds the tombstones of the admitted deletes that are not applied yet
}

// Admit refuses a request unless its deletions d fit. The caller passes held to Release once the request is applied. A nil DeleteSpace
// admits everything.
func (s *DeleteSpace) Admit(ctx context.Context, v *apply.View, r *pb.InternalRaftRequest, d apply.Deletions) (held int64, err error) {
	isSmall := d.Keys <= 1 || d.Memory() <= smallDeleteBytes
	if s == nil || v == nil || isSmall {
		return 0, nil
	}
	// Memory is more than the tombstones take in the file. A row takes less than three times its size.
	const rowFactor = 3
	bound := s.inFlight.Add(d.Memory()) + rowFactor*int64(v.UnflushedBytes)
	if free, err := s.Free(); err != nil || uint64(bound) <= free { // some file systems do not report their space
		return d.Memory(), nil
	}
	need := v.TombstoneBytes(r)
	others := s.inFlight.Add(need-d.Memory()) - need
	if need+others+int64(v.UnflushedTombstoneBytes) <= waitingTombstoneBytes {
		return need, nil
	}
	space, err := s.Measure(ctx)
	available := max(0, usable(int64(space))-min(others, s.inFlight.Load()-need))
	if err == nil && need > available {
		err = refuseForSpace(v, r, d, need, available)
	}
	if err != nil {
		s.Release(need)
		return 0, err
	}
	return need, nil
}

// usable is the part of the measured space that tombstones may take. A delete that misses its space by a single page blocks every later
// commit, so the rest is a margin for branch pages, the WAL, the file system's metadata, and members that have a little less space.
func usable(space int64) int64 { return space - space/4 }

// Release returns what Admit has reserved.
func (s *DeleteSpace) Release(held int64) {
	if held > 0 {
		s.inFlight.Add(-held)
	}
}

func refuseForSpace(v *apply.View, r *pb.InternalRaftRequest, d apply.Deletions, need, available int64) error {
	what, remedy := "request deletes", "delete the keys in parts"
	if r.LeaseRevoke != nil {
		if allowed, _ := v.LeaseAccess(r.LeaseRevoke.ID, r.GetHeader().GetUsername(), true); !allowed {
			return apply.ErrPermissionDenied // the size of a lease is only for users who may revoke it
		}
		what, remedy = fmt.Sprintf("revocation of lease %016x deletes", r.LeaseRevoke.ID), "first delete its keys in parts"
	}
	admitted := max(available, waitingTombstoneBytes-int64(v.UnflushedTombstoneBytes))
	part := max(1, admitted/2/(need/int64(d.Keys)+1)) // a part's tombstones stay until the next part is compacted
	return guards.Space.Reject(status.Errorf(codes.ResourceExhausted, "etcdserver: %s %d keys, whose tombstones need %d KiB of disk space, "+
		"and this member can spare %d KiB: %s of at most %d keys and compact after each part, or free disk space",
		what, d.Keys, need>>10, available>>10, remedy, part))
}
