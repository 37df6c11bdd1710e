package limits

import (
	"context"
	"fmt"
	"runtime"
	"sort"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// smallDeleteBytes is the memory up to which a delete does not wait for other deletes: about 25 small keys.
const smallDeleteBytes = 8 << 10

// DeleteLimit keeps deletes that a member has no memory for out of the Raft log. A committed entry cannot be rejected, so it would end
// every member, and end it again at each start.
//
// Deletes that fit into a budget share it, and are never refused, so that a member that is short of memory can still be emptied. A
// larger delete takes the whole budget and must fit into the memory that is available then.
type DeleteLimit struct {
	// Available returns the memory that a delete may take. Only tests change it.
	Available func(need int64) int64
	// Refusals counts the refused requests. The owner registers it.
	Refusals prometheus.Counter

	budget   int64
	inFlight *semaphore.Weighted
	collect  func() // runtime.GC
}

// NewDeleteLimit returns the limit for a process with that many bytes of memory.
func NewDeleteLimit(memory int64) *DeleteLimit {
	budget := memory / deleteShare
	dataLimit := resources.DataLimit()
	return &DeleteLimit{
		budget: budget, inFlight: semaphore.NewWeighted(budget), collect: runtime.GC,
		Refusals: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "quorumkv_deletes_refused_total", Help: "Total number of deletes, lease revocations and puts with a lease that were " +
				"rejected for lack of memory.",
		}),
		Available: func(need int64) int64 {
			available := resources.AvailableFor(need)
			return min(available, mappableForDelete(dataLimit, resources.HeapLimit()-available))
		},
	}
}

// mappableForDelete returns the memory that a delete may take under ulimit -d. It maps about twice as much as it takes, because bbolt
// grows one slice for all rows of a transaction, and the slice never fits where its smaller copies were.
func mappableForDelete(dataLimit, live int64) int64 { return max(0, dataLimit-dataLimit/8-live) / 2 }

// Admitted is a request that may be proposed.
type Admitted struct {
	apply.Deletions
	Held int64 // bytes of the budget
}

// Admit waits until a request may be proposed, or refuses it. The caller passes the result to Release once the request is applied.
func (l *DeleteLimit) Admit(ctx context.Context, view func() *apply.View, r *pb.InternalRaftRequest) (Admitted, error) {
	v := view()
	if v == nil {
		if r.DeleteRange != nil || r.Txn != nil || r.LeaseRevoke != nil || r.Put.GetLease() != 0 {
			return Admitted{}, raftnode.ErrNotReady // its keys cannot be counted
		}
		return Admitted{}, nil
	}
	if err := l.checkAttach(v, r, r.Put); err != nil {
		return Admitted{}, err
	}
	if err := l.checkAttaches(v, r, r.Txn); err != nil {
		return Admitted{}, err
	}
	// Keys may be added during the wait, so they are counted again after it.
	for a := (Admitted{Deletions: v.Deletions(r)}); ; a.Deletions = v.Deletions(r) {
		want := min(a.Memory(), l.budget)
		if want <= max(a.Held, smallDeleteBytes) {
			if err := l.checkDelete(v, r, a.Deletions); err != nil {
				l.Release(a)
				return Admitted{}, err
			}
			return a, nil
		}
		if a.Held > 0 {
			want = l.budget // a range that keeps growing does not wait a third time
		}
		l.Release(a)
		if err := l.inFlight.Acquire(ctx, want); err != nil {
			return Admitted{}, err
		}
		a.Held, v = want, view()
		if v == nil {
			l.Release(a)
			return Admitted{}, raftnode.ErrNotReady
		}
	}
}

// Release returns what Admit has reserved.
func (l *DeleteLimit) Release(a Admitted) {
	if a.Held > 0 {
		l.inFlight.Release(a.Held)
	}
}

// checkDelete refuses deletions that exceed both the budget and the available memory.
func (l *DeleteLimit) checkDelete(v *apply.View, r *pb.InternalRaftRequest, d apply.Deletions) error {
	if d.Memory() <= l.budget {
		return nil
	}
	available := l.Available(d.Memory())
	if d.Memory() <= available {
		l.collect() // the heap may have grown since the last collection
		available = l.Available(d.Memory())
	}
	switch {
	case d.Memory() <= available:
		return nil
	case r.LeaseRevoke != nil:
		return l.refuseLease(v, r, r.LeaseRevoke.ID, d, available, "keep the lease alive and delete its keys in smaller ranges first")
	}
	return l.refusal("request deletes", d, available, "delete the keys in smaller ranges")
}

// checkAttach refuses a put that adds a key to a lease whose keys could not be deleted then: the expiry of a lease cannot be refused.
func (l *DeleteLimit) checkAttach(v *apply.View, r *pb.InternalRaftRequest, put *pb.PutRequest) error {
	if put.GetLease() == 0 {
		return nil
	}
	keys, _ := v.Leases.Held(put.Lease)
	d := apply.Deletions{Keys: keys.Len() + 1, KeyBytes: keys.Bytes() + int64(len(put.Key))}
	if d.Memory() <= l.budget {
		return nil
	}
	if i := sort.Search(keys.Len(), func(i int) bool { return keys.At(i) >= string(put.Key) }); i < keys.Len() && keys.At(i) == string(put.Key) {
		return nil
	}
	if available := l.Available(d.Memory()); d.Memory() > available {
		return l.refuseLease(v, r, put.Lease, d, available, "attach further keys to another lease")
	}
	return nil
}

// checkAttaches is checkAttach for all puts of a transaction, which may be nil.
func (l *DeleteLimit) checkAttaches(v *apply.View, r *pb.InternalRaftRequest, txn *pb.TxnRequest) error {
	if txn == nil {
		return nil
	}
	for _, ops := range [...][]*pb.RequestOp{txn.Success, txn.Failure} {
		for _, op := range ops {
			if err := l.checkAttach(v, r, op.GetRequestPut()); err != nil {
				return err
			}
			if err := l.checkAttaches(v, r, op.GetRequestTxn()); err != nil {
				return err
			}
		}
	}
	return nil
}

// refuseLease reveals the size of a lease only to a user who may revoke it.
func (l *DeleteLimit) refuseLease(v *apply.View, r *pb.InternalRaftRequest, id int64, d apply.Deletions, available int64, remedy string) error {
	if allowed, _ := v.LeaseAccess(id, r.GetHeader().GetUsername(), true); !allowed {
		return apply.ErrPermissionDenied
	}
	return l.refusal(fmt.Sprintf("revocation or expiry of lease %016x would delete", id), d, available, remedy)
}

func (l *DeleteLimit) refusal(what string, d apply.Deletions, available int64, remedy string) error {
	l.Refusals.Inc()
	limit := max(available, l.budget) / (d.Memory()/int64(d.Keys) + 1)
	err := status.Errorf(codes.ResourceExhausted, "etcdserver: %s %d keys, which needs %d MiB of memory, and this member has %d MiB available "+
		"(the limit is %d such keys at a time): %s, or give the members more memory", what, d.Keys, d.Memory()>>20, available>>20, limit, remedy)
	return guards.DeleteMemory.Reject(err)
}
