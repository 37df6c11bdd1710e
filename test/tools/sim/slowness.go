package sim

import (
	"math/rand/v2"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/raftnode/leases"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// slowness is a poor condition that lasts: a constant network delay, slow disks on all nodes, or both. Nothing is lost, so every read
// and every keep-alive must succeed while it lasts.
type slowness struct {
	noFault
	delay time.Duration // of each message
	disk  time.Duration // of each job on the wal and flush lanes
}

const (
	slowReads    = "reads served over slow links or disks"
	slowRenewals = "renewals confirmed over slow links or disks"

	electionTimeout = raftnode.DefaultElectionTicks * raftnode.DefaultTick
	slowLeaseTTL    = 4 * time.Second
)

func (f *slowness) draw(rng *rand.Rand, _ *Options) {
	upTo := func(most time.Duration) time.Duration { return most - time.Duration(rng.Int64N(int64(most/2))) }
	kind := rng.IntN(9)
	if kind == 0 || kind == 2 {
		f.delay = upTo(electionTimeout / 4)
	}
	if kind == 1 || kind == 2 {
		f.disk = upTo(electionTimeout * 3 / 2)
	}
}

func (*slowness) floors() []floor {
	return []floor{
		{40, slowReads, 20_000, func(c *Counts) int { return c.Faults[slowReads] }},
		{40, slowRenewals, 20_000, func(c *Counts) int { return c.Faults[slowRenewals] }},
	}
}

// trial writes, reads and renews a lease through every node, until a second lease that nobody renews has expired. With fast disks,
// leadership moves in half of the trials, so that the new leader has to survey the leases over the slow links.
func (f *slowness) trial(w *world) {
	if f.delay+f.disk == 0 {
		return
	}
	kept, abandoned := appliedLease(w, "slow holder", 2*slowLeaseTTL), appliedLease(w, "absent holder", slowLeaseTTL)
	w.within(fullLimit, func() bool { return w.leaderNode() != nil && w.settled() }, "no leader that all follow")
	if w.failure != "" {
		return
	}
	lead := w.leaderNode()
	w.trace.event(w.queue.now, lead.id, "trial: slowness", uint64(f.delay), uint64(f.disk))
	w.net.constant, w.diskTime = f.delay, f.disk
	// A keep-alive takes two round trips, and waits for no disk. It may wait a tick for its round.
	limit := 4*f.delay + 3*raftnode.DefaultTick
	if f.delay == 0 {
		w.net.constant = time.Millisecond
	}
	w.wait(electionTimeout) // for the messages that are still in flight
	if f.disk == 0 && w.rng.IntN(2) == 0 {
		lead.guard(func() { lead.raft.TransferLeadership(0, func(error) {}) })
		limit += 3 * electionTimeout
	}
	start, open := w.queue.now, 0
	due, expired := start+w.onSlowClock(slowLeaseTTL), lead.stat.Leases.Expired
	for w.failure == "" && (!abandoned.gone || w.queue.now < start+2*slowLeaseTTL) {
		w.load.attempt(w.nodes[w.rng.IntN(len(w.nodes))], opUnique)
		for _, n := range w.nodes {
			open += 2
			mustRead(n, func() { open--; w.count.Faults[slowReads]++ })
			mustRenew(n, kept, limit, func() { open--; w.count.Faults[slowRenewals]++ })
			w.wait(exponential(w.rng, electionTimeout/10))
		}
		w.wait(keepAliveEvery)
		// The log holds one batch of revocations at a time, so this one has had to wait for the leases that earlier trials left behind.
		if lead.stat.Leases.Expired > expired {
			due, expired = max(due, w.queue.now), lead.stat.Leases.Expired
		}
		if !abandoned.gone && w.queue.now > due+leaseSlack {
			w.violation("lease %d of %v has not expired after %v of slow links or disks", abandoned.id, abandoned.ttl, w.queue.now-start)
		}
	}
	w.within(requestLimit, func() bool { return open == 0 }, "reads and keep-alives did not all end")
	w.net.constant, w.diskTime = 0, 0
	w.wait(3 * f.disk) // for the jobs that are queued
	w.hold.check.healed = w.queue.now
}

// appliedLease returns a new lease that every node has applied.
func appliedLease(w *world, name string, ttl time.Duration) *heldLease {
	held := grantedTo(w, name, ttl).lease
	w.within(fullLimit, func() bool {
		return held.gone || w.everyNode(func(n *node) bool {
			_, found := n.view.Leases.Held(held.id)
			return found
		})
	}, "a lease was granted, and the nodes did not all apply it")
	return held
}

// mustRead starts a linearizable read that has to succeed.
func mustRead(n *node, served func()) {
	w, newest := n.w, n.w.check.newest
	n.guard(func() {
		n.raft.ReadIndex(&raftnode.Read{Done: func(v *apply.View, err error) {
			switch {
			case err != nil:
				w.violation("a read through node %d failed although no message was lost: %v", n.id, err)
			case v.KV.Revision() < newest:
				w.violation("node %d served revision %d to a read that began after revision %d", n.id, v.KV.Revision(), newest)
			}
			served()
		}})
	})
}

// mustRenew sends a keep-alive that has to be confirmed within a limit.
func mustRenew(n *node, held *heldLease, limit time.Duration, confirmed func()) {
	w, begin := n.w, n.w.queue.now
	n.guard(func() {
		n.raft.CallLease(&leases.Call{ID: held.id, Done: func(ttl int64, err error) {
			if took := w.queue.now - begin; err != nil || ttl == leases.NoLease || took > limit {
				w.violation("a keep-alive of lease %d through node %d ended after %v with TTL %d and error %v; it must be confirmed within %v",
					held.id, n.id, took, ttl, err, limit)
				return
			}
			w.hold.check.renewed(held, begin, ttl, 0)
			confirmed()
		}})
	})
}
