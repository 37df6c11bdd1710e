package sim

import (
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// leaseReuses is a trial in which a client revokes a lease shortly before its deadline and grants the same ID again. The leader applies or
// syncs both requests only after that deadline. The new lease must last for its own TTL, which leaseChecker.inTime checks.
type leaseReuses struct {
	noFault
	lane string // the leader's lane that stalls; empty if the seed has no such trial
}

const (
	reusedLeaseIDs = "lease IDs reused shortly before their deadline"

	reusedLeaseTTL = 2 * time.Second
	reuseMargin    = 300 * time.Millisecond // the stall begins this long before the deadline, and ends this long after it
)

func (f *leaseReuses) draw(rng *rand.Rand, _ *Options) {
	if rng.IntN(4) == 0 {
		f.lane = pick(rng, []string{"apply", "wal"})
	}
}

func (*leaseReuses) floors() []floor { return []floor{faultFloor(52, reusedLeaseIDs, 250)} }

func (f *leaseReuses) trial(w *world) {
	if f.lane == "" || w.failure != "" {
		return
	}
	defer func() { w.hold.check.healed = w.queue.now }()
	old := appliedLease(w, "reusing holder", reusedLeaseTTL)
	w.within(fullLimit, func() bool { return w.leaderNode() != nil }, "no leader that all follow")
	if w.failure != "" {
		return
	}
	leader := w.leaderNode()
	for _, s := range leader.raft.Leases() {
		if s.ID == old.id {
			w.wait(max(0, s.Remaining-reuseMargin))
		}
	}
	if w.failure != "" || old.gone {
		return
	}
	w.trace.event(w.queue.now, leader.id, "trial: lease ID reused, stalled "+f.lane, uint64(old.id))
	leader.stall(f.lane, 2*reuseMargin)
	w.hold.regrant(leader, old)
	w.wait(2 * reuseMargin)
	w.within(clientPatience, func() bool { return w.hold.flying == 0 }, "the reuse of a lease ID did not finish")
}

// regrant revokes a lease and, without waiting for the response, grants its ID again.
func (l *holders) regrant(n *node, old *heldLease) {
	// A leader change can reorder the requests, so the client's revocation may end either lease.
	old.revoking = true
	old.successor = &heldLease{id: old.id, seconds: old.seconds, ttl: old.ttl, sure: l.w.queue.now, revoking: true}
	l.propose(n, &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: old.id}}, func(apply.Response, error) {})
	l.propose(n, &pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: old.id, TTL: old.seconds}}, func(_ apply.Response, err error) {
		if err == nil {
			l.w.count.Faults[reusedLeaseIDs]++
		}
	})
}
