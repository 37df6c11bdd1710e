package leases

import (
	"cmp"
	"iter"
	"time"

	"github.com/tidwall/btree/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/storage/apply"
)

const (
	// Revocations in the log at once. With the clients' commands they stay below the window in which duplicates are known.
	minExpiring, maxExpiring = 64, 2048
	// expiryPace is the longest that it should take to apply them.
	expiryPace = 100 * time.Millisecond
	// expiryKeys limits a batch of revocations to the memory for deleting that many empty keys.
	expiryKeys = 100_000
)

// due is a lease in the queue of deadlines. A renewal does not move it: when its time comes and the lease has a later
// deadline by then, it goes back into the queue.
type due struct {
	at time.Duration
	id int64
}

// expiryQueue is an interface for the reason that package ordered gives.
type expiryQueue interface {
	Len() int
	Set(due) (due, bool)
	Delete(due) (due, bool)
	Front() (due, bool)
	Ascend(from due) iter.Seq[due]
	Clear()
}

// newExpiryQueue returns a queue that has the earliest deadline first; of equal deadlines, the lower id.
func newExpiryQueue() expiryQueue {
	return btree.NewTableOptions(btree.TableOptions[due]{Compare: func(a, b due) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.id, b.id))
	}})
}

// enqueue moves a lease to the position of its deadline in the queue, if this member leads.
func (l *Lessor) enqueue(e *leased) {
	if l.dequeue(e); l.lead != nil && !e.expiring {
		e.queuedAt = e.deadline
		l.lead.expiry.Set(due{e.queuedAt, e.id})
	}
}

func (l *Lessor) dequeue(e *leased) {
	if l.lead != nil {
		l.lead.expiry.Delete(due{e.queuedAt, e.id})
	}
}

// expiryBudget is the memory for a batch of revocations. Admission checks each lease alone, and applying cannot pause within an entry.
func (l *Lessor) expiryBudget() int64 {
	most := apply.Deletions{Keys: expiryKeys}.Memory()
	return min(most, cmp.Or(l.cfg.ExpiryBytes, most))
}

func (l *Lessor) revocationMemory(id int64) int64 {
	var d apply.Deletions
	if l.cfg.State != nil {
		d.Keys = l.cfg.State.Keys(id)
	}
	if l.cfg.KeyBytes != nil {
		d.KeyBytes = l.cfg.KeyBytes(id)
	}
	return d.Memory()
}

// expired takes the next batch of leases that have outlived their deadlines out of the queue.
func (l *Lessor) expired() (batch []*leased) {
	d, now, free := l.lead, l.Now(), l.expiryBudget()
	for range maxAsked {
		first, ok := d.expiry.Front()
		if !ok || first.at > now || len(batch) == d.window {
			return batch
		}
		e, _ := l.get(first.id)
		if e.deadline > now {
			l.enqueue(e)
			continue
		}
		if l.mayBeReplaced(e.id) { // a revocation names only the ID
			return batch
		}
		if free -= l.revocationMemory(e.id); free < 0 && len(batch) > 0 {
			return batch
		}
		l.dequeue(e)
		batch = append(batch, e)
	}
	l.host.Schedule() // more may be due
	return batch
}

// ProposeExpiries puts the revocations of expired leases into the log: many in one entry, but one entry at a time and no
// more in it than clients' writes can wait for. They count only in this leader's term, and nobody else ever proposes them: what a leader
// decided that was deposed meanwhile must not happen (etcd #15247).
func (l *Lessor) ProposeExpiries() {
	d := l.lead
	if d == nil || !d.settled || len(d.proposed) > 0 {
		return
	}
	dying := l.expired()
	if len(dying) == 0 {
		return
	}
	batch := make([]apply.Command, len(dying))
	for i, e := range dying {
		batch[i] = apply.Command{ID: l.host.NextID(), Term: d.term, Request: revokeRequest(e.id)}
	}
	if err := l.host.Propose(batch); err != nil {
		for _, e := range dying { // a transfer is on, or too much is uncommitted: they wait
			l.enqueue(e)
		}
		return
	}
	for i, e := range dying {
		e.expiring = true
		d.proposed[batch[i].ID.Counter] = e
	}
}

func revokeRequest(id int64) []byte {
	b, err := proto.Marshal(&pb.InternalRaftRequest{Header: apply.ByMember(), LeaseRevoke: &pb.LeaseRevokeRequest{ID: id}})
	if err != nil {
		panic("encode a revocation: " + err.Error())
	}
	return b
}

// ExpiriesApplied takes the outcome of revocations that this leader proposed. How long it took to apply them decides how
// many go together next time: leases with many keys must not hold up clients' writes, and leases with few must go fast.
func (l *Lessor) ExpiriesApplied(results []apply.Result, took time.Duration) {
	d := l.lead
	if d == nil || len(d.proposed) == 0 {
		return
	}
	for i := range results {
		r := &results[i]
		e, ok := d.proposed[r.ID.Counter]
		if !ok {
			continue
		}
		delete(d.proposed, r.ID.Counter)
		if r.Err == nil {
			l.stats.Expired++
		}
		if current, found := l.get(e.id); found && current == e { // nothing happened
			e.expiring = false
			d.waiting = append(d.waiting, e.held...)
			e.held = nil
			l.enqueue(e)
		}
	}
	switch {
	case len(d.proposed) > 0:
	case took > expiryPace:
		d.window = max(d.window/2, minExpiring)
	default:
		d.window = min(d.window*2, maxExpiring)
	}
}
