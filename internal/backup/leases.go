package backup

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/storage/chain"
)

// A watch reports neither grants nor revocations. A lease cannot end or be granted again while it keeps a key, so a keeper looks up a
// lease when it gets its first key or loses its last, and polls for the end of all leases that the chain may have.

const (
	// GuessedLeaseTTL is the TTL, in seconds, of a lease that ended before the backup could look it up.
	GuessedLeaseTTL = 60
	// maxTracked bounds the keys and look-ups that a keeper remembers.
	maxTracked = 1 << 20
)

// leaseRecord returns the record of a lease. ttl is 0 if the lease has ended.
func leaseRecord(at time.Time, id, ttl int64) chain.Record {
	return chain.Record{Time: at, Lease: &pb.LeaseGrantRequest{ID: id, TTL: cmp.Or(ttl, GuessedLeaseTTL)}, GuessedTTL: ttl == 0}
}

// leasedKeys tracks the keys that were attached to leases during one watch. A lease may have other keys as well.
type leasedKeys struct {
	seed   maphash.Seed
	leases map[uint64]int64 // by the hash of the key
	counts map[int64]int    // by lease
}

func newLeasedKeys() *leasedKeys {
	return &leasedKeys{maphash.MakeSeed(), map[uint64]int64{}, map[int64]int{}}
}

func (l *leasedKeys) has(id int64) bool { return l.counts[id] > 0 }

// apply tracks the events of a revision, and returns the leases to look up. A revocation empties only one lease. A range deletion can
// empty any number, which are left to the poll.
func (l *leasedKeys) apply(events []*mvccpb.Event) (changed []int64) {
	var emptied []int64
	if len(l.leases) >= maxTracked {
		*l = *newLeasedKeys()
	}
	for _, e := range events {
		key := maphash.Bytes(l.seed, e.GetKv().GetKey())
		before, after := l.leases[key], e.GetKv().GetLease()
		delete(l.leases, key)
		if after != 0 {
			l.leases[key] = after
			l.counts[after]++
			if l.counts[after] == 1 {
				changed = append(changed, after)
			}
		}
		if before != 0 {
			l.counts[before]--
			if !l.has(before) {
				delete(l.counts, before)
				emptied = append(emptied, before)
			}
		}
	}
	if len(emptied) == 1 {
		changed = append(changed, emptied[0])
	}
	slices.Sort(changed)
	return slices.Compact(changed)
}

// lookup is a request for the TTL of a lease.
type lookup struct {
	id   int64
	done chan struct{} // closed when the fields below are set
	ttl  int64         // 0 if the lease has ended
	err  error
}

// leaseLookups shares a look-up between all revisions that preceded it. A keeper that is behind therefore needs no round trip for each
// use of a lock.
type leaseLookups struct {
	src    Source
	newest func() int64 // a revision that the source has reached

	started map[int64]*lookup
	covered int64 // the source had this revision before any of them started
}

// after returns a look-up that started after a revision was written.
func (l *leaseLookups) after(ctx context.Context, revision, id int64) *lookup {
	if revision > l.covered || len(l.started) >= maxTracked {
		l.started, l.covered = map[int64]*lookup{}, max(revision, l.newest())
	}
	if l.started[id] == nil {
		one := &lookup{id: id, done: make(chan struct{})}
		l.started[id] = one
		go func() { // ends with ctx
			defer close(one.done)
			one.ttl, one.err = l.src.LeaseTTL(ctx, id)
		}()
	}
	return l.started[id]
}

// aliveLeases are the leases that a restore of a chain may bring back from its snapshot or its records.
type aliveLeases struct {
	mu  sync.Mutex
	ids map[int64]bool
}

func (l *aliveLeases) set(isAlive bool, ids ...int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ids == nil {
		l.ids = map[int64]bool{}
	}
	for _, id := range ids {
		if isAlive {
			l.ids[id] = true
		} else {
			delete(l.ids, id)
		}
	}
}

func (l *aliveLeases) clone() map[int64]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.ids)
}

// watchLeases records the end of leases until ctx ends. It begins with the source's leases, because a snapshot can take minutes to arrive,
// and the backup cannot read an encrypted chain that an earlier run has written.
func (k *keeper) watchLeases(ctx context.Context) error {
	for listed := false; ; {
		began := time.Now()
		if !listed {
			ids, err := k.src.Leases(ctx)
			k.out.leases.set(true, ids...)
			listed = err == nil
		}
		k.recordEndedLeases(ctx)
		if err := sleep(ctx, markInterval+restFactor*time.Since(began)); err != nil {
			return err
		}
	}
}

// recordEndedLeases records the chain's leases that are missing from the source's list. A failure must not stop the backup of keys, so it
// only leaves them for the next call. A record may precede the revision that deletes the lease's keys, which a restore then waits for.
func (k *keeper) recordEndedLeases(ctx context.Context) {
	ended := k.out.leases.clone()
	if len(ended) == 0 {
		return
	}
	alive, err := k.src.Leases(ctx)
	if err != nil {
		return
	}
	for _, id := range alive {
		delete(ended, id)
	}
	for id := range ended {
		err := k.out.AddRevision(leaseRecord(k.now(), id, 0))
		k.out.leases.set(err != nil, id)
	}
}
